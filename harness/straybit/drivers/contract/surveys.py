"""The clauses about a driver's survey."""

import secrets
from contextlib import closing

import pytest
from msgspec.structs import replace

from straybit.chaos.history.survey import NodeRole, StoreSurvey
from straybit.drivers.contract.checks import assert_equal, eventually
from straybit.drivers.contract.run import AnyDriver, PrepareWrite, Run
from straybit.stores.catalog import facts_for
from straybit.stores.own_data.contents import MissingDatasetError, Sample
from straybit.stores.own_data.watch import OwnDataWatch
from straybit.stores.survey import survey_store
from straybit.stores.weaknesses import Presence, assess


def survey_of(run: Run) -> StoreSurvey:
    nodes = {node.name: node for node in run.server.nodes}
    return survey_store("store", run.shared.nodes, lambda name: closing(run.connect(nodes[name])))


def a_survey_lists_the_users_data_and_changes_nothing(run: Run) -> None:
    name = f"orders{secrets.token_hex(4)}"
    run.server.add_users_data(name)
    before = run.server.inventory()

    def check() -> None:
        survey = survey_of(run)
        assert_equal(survey.why_no_datasets, "", "a survey must list the user's data")
        are_keys = [one.kind in ("database", "key space") for one in survey.datasets]
        names = " ".join(one.name for one in survey.datasets)
        assert any(are_keys) or name in names, f"a survey must list the user's data, got {names}"
        assert "straybit_" not in names, "a survey must not list our data"

    eventually(check)
    assert_equal(run.server.inventory(), before, "a survey must change nothing")


def a_watch_reads_the_users_data_and_changes_nothing(run: Run, prepare: PrepareWrite) -> None:
    """Our own writes are no change of it."""
    name = f"orders{secrets.token_hex(4)}"
    run.server.add_users_data(name)
    before = run.server.inventory()
    nodes = {node.name: node for node in run.server.nodes}
    watches: list[OwnDataWatch] = []

    def connect(node: str, _timeout_s: float) -> AnyDriver:
        return run.connect(nodes[node])

    def check() -> None:
        changes = watches[-1].compare(away=(), only=None).changes
        problems = [(one.why_unread, one.errors) for one in changes if one.why_unread or one.errors]
        assert_equal(problems, [], "each node must answer")
        assert any(one.kept or one.size for one in changes), f"a watch must see data: {changes}"
        for one in changes:
            is_same = one.kept == one.sampled and not (one.shrunk_by or one.rewound_by)
            assert is_same, f"data at rest must be unchanged: {one}"
            assert not one.was_written, f"nobody has written {one}"
            assert not one.divergence, f"the replicas must agree: {one}"

    def begin() -> None:
        watch = OwnDataWatch(
            survey_of(run),
            run.shared,
            connect=connect,
            item_noun="item",
            find_writer=lambda: "a test",
        )
        watches.append(watch)
        check()

    eventually(begin)
    assert_equal(run.server.inventory(), before, "a watch must change nothing")
    prepare(run).send(run.connect())
    check()

    dataset = survey_of(run).datasets[0]
    if dataset.kind not in ("database", "key space"):
        absent = replace(dataset, name="absent", path=(*dataset.path[:-1], "absent"))
        with pytest.raises(MissingDatasetError):
            run.connect().read_dataset(absent, Sample(10))


def a_survey_has_the_roles_and_decides_each_weakness(run: Run, prepare: PrepareWrite) -> None:
    """A weakness with a misspelt setting would stay possible for ever."""
    prepare(run).send(run.connect())
    leader, follower = run.leader().name, run.follower().name

    survey = survey_of(run)

    assert_equal([one.unseen for one in survey.nodes.values()], [{}, {}], "a node must answer")
    roles = {name: (one.role, one.follows) for name, one in survey.nodes.items()}
    expected = {leader: (NodeRole.LEADER, ""), follower: (NodeRole.FOLLOWER, leader)}
    assert_equal(roles, expected, "a survey must have the roles")
    facts = facts_for(run.server.kind)
    for weakness in facts.weaknesses:
        if weakness.when.keys() - facts.in_config.keys() and not weakness.process:
            found = assess(weakness, survey)
            assert found.presence is not Presence.POSSIBLE, (
                f"a survey must decide: {found.evidence}"
            )
