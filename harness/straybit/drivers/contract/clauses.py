"""Which clauses apply to a driver. That follows from what it declares, so none is ever skipped."""

from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial

from straybit.chaos.workload.connections.connection import Kind
from straybit.drivers.contract import (
    failures,
    footprint,
    keys,
    messages,
    nodes,
    surveys,
    transactions,
)
from straybit.drivers.contract.run import DriverType, Run
from straybit.drivers.contract.server import Server
from straybit.stores.capabilities import LogDriver
from straybit.stores.catalog import driver_for
from straybit.stores.own_data.contents import DatasetReader

Clause = Callable[[Run], None]

EFFECTS = keys.EFFECTS | messages.EFFECTS | transactions.EFFECTS
WRITES = keys.WRITES | messages.WRITES | transactions.WRITES
READS = keys.READS | messages.READS | transactions.READS
OWN_COPY = frozenset({Kind.SCAN, Kind.READ_LOG})
"""The reads that promise a node's own replica."""


def clauses_for(server_type: type[Server]) -> dict[str, Clause]:
    """Return the clauses for a server's driver, by name."""
    driver_type = driver_for(server_type.kind)
    if unknown := driver_type.kinds - EFFECTS.keys():
        raise AssertionError(f"The contract has no clause for {sorted(unknown)}. Add one.")
    kinds = [kind for kind in EFFECTS if kind in driver_type.kinds]
    return dict([*_about_requests(kinds), *_about_the_store(server_type, driver_type, kinds)])


def check(server: Server, clause: Clause, driver_type: DriverType | None = None) -> None:
    """Raise AssertionError if the server's driver, or the given one, breaks a clause."""
    server.await_ready()
    with closing(Run(server, driver_type or driver_for(server.kind))) as run:
        clause(run)


def _about_requests(kinds: list[Kind]) -> Iterator[tuple[str, Clause]]:
    for kind in kinds:
        for clause in EFFECTS[kind]:
            yield _named(clause)
        if write := WRITES.get(kind):
            yield _named(failures.a_write_that_is_not_sent_is_refused, kind.name, prepare=write)
            yield _named(
                failures.a_follower_passes_a_write_on_or_refuses_it, kind.name, prepare=write
            )
            yield _named(failures.a_lost_reply_is_no_refusal, kind.name, prepare=write)
        if read := READS.get(kind):
            yield _named(failures.a_cut_reply_is_no_answer, kind.name, prepare=read)
        if kind in OWN_COPY:
            yield _named(failures.a_late_reply_answers_no_other_read, prepare=READS[kind])
            yield _named(nodes.a_read_shows_the_own_copy, prepare=READS[kind])


def _about_the_store(
    server_type: type[Server], driver_type: DriverType, kinds: list[Kind]
) -> Iterator[tuple[str, Clause]]:
    writes = [WRITES[kind] for kind in kinds if kind in WRITES]
    yield _named(failures.a_late_reply_is_a_timeout, prepare=writes[0])
    yield _named(nodes.only_the_leader_says_that_it_leads, prepare=writes[0])
    yield _named(footprint.a_login_writes_nothing)
    yield _named(surveys.a_survey_has_the_roles_and_decides_each_weakness, prepare=writes[0])
    if issubclass(driver_type, DatasetReader):
        yield _named(surveys.a_survey_lists_the_users_data_and_changes_nothing)
        yield _named(surveys.a_watch_reads_the_users_data_and_changes_nothing, prepare=writes[0])
    for place in ({}, *server_type.other_places):
        removal = footprint.only_the_data_of_the_run_is_removed
        yield _named(removal, *place, prepares=writes, place=place)
    if issubclass(driver_type, LogDriver):
        yield _named(footprint.filler_lengthens_the_log_and_leaves_nothing)
    yield _named(nodes.health_needs_the_node_and_its_peer, prepare=writes[0])


def _named(clause: Callable[..., None], *details: str, **arguments: object) -> tuple[str, Clause]:
    return "-".join([clause.__name__, *details]), partial(clause, **arguments)
