"""The part of the contract for transactions on lists."""

from functools import partial

from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.transactions import AbortedError, ReadOnlyError
from straybit.drivers.contract.checks import assert_equal, error_of, eventually, retry
from straybit.drivers.contract.run import AnyDriver, Read, Run, Write

LEVEL = "serializable"


def _append(run: Run, name: str, *values: int) -> None:
    """The first transaction of a run creates the table, and is aborted."""
    steps = [(name, value) for value in values]
    with run.preparing() as driver:
        retry(partial(driver.transact, steps, LEVEL), (AbortedError,))


def a_transaction_appends_and_reads_in_order(run: Run) -> None:
    first, second, absent = run.key(), run.key(), run.key()
    _append(run, first, 1)
    steps = [(first, None), (first, 20), (second, 3), (absent, None), (first, None)]

    result = run.connect().transact(steps, LEVEL)

    assert_equal(result.lists, [[1], [], [1, 20]], "each read must show the appends before it")
    assert not result.is_from_replica, "the leader is no replica"
    stored = run.server.lists(run.leader(), run.name)
    assert_equal(stored, {first: [1, 20], second: [3]}, "a commit must store each append")


def a_replica_only_reads_and_says_so(run: Run) -> None:
    name = run.key()
    _append(run, name, 1, 2)
    driver = run.connect(run.follower())

    def check() -> None:
        assert_equal(driver.read_lists([name]), ([[1, 2]], True), "a replica must show its data")

    eventually(check)
    assert_equal(driver.transact([(name, None)], LEVEL), ([[1, 2]], True), "so in a transaction")
    error = error_of(partial(driver.transact, [(name, 3)], LEVEL))
    assert isinstance(error, ReadOnlyError), f"a replica must get no append: {error!r}"


def the_level_in_force_has_a_source(run: Run) -> None:
    isolation = run.connect().isolation()
    assert isolation.level in isolation.levels, "the facts must know the server's level"
    assert isolation.manual.startswith("https://"), "the facts must name the manual"


def _prepare_append(run: Run) -> Write:
    name = run.key()
    _append(run, run.key(), 1)
    return Write(
        lambda driver: driver.transact([(name, None), (name, 1)], LEVEL),
        lambda node: name in run.server.lists(node, run.name),
    )


def _prepare_last_read(run: Run) -> Read:
    def ask(driver: AnyDriver) -> object:
        return driver.read_lists([name]).lists

    name = run.key()
    _append(run, name, 1, 2)
    return Read(ask, [[1, 2]])


EFFECTS = {
    Kind.TRANSACTION: (
        a_transaction_appends_and_reads_in_order,
        a_replica_only_reads_and_says_so,
        the_level_in_force_has_a_source,
    )
}
WRITES = {Kind.TRANSACTION: _prepare_append}
READS = {Kind.TRANSACTION: _prepare_last_read}
