"""The part of the contract for keys: what each kind of request does."""

from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from straybit.chaos.workload.connections.connection import Kind, UnmetError
from straybit.chaos.workload.connections.keys import RelayedValues
from straybit.chaos.workload.values import text_of
from straybit.drivers.contract.checks import assert_equal, error_of, eventually
from straybit.drivers.contract.run import AnyDriver, Read, Run, Write
from straybit.drivers.contract.samples import MARKED_BYTES, difficult_values, sized

RACES = 30
MANY_KEYS = 2500
"""More than one request of a driver reads."""
_NUMBERS = (0, 1, 15, 16, 255, 256, 999, 1000, 1001, 1999, 2000, MANY_KEYS - 1)
"""Those at which a driver may begin a new range or batch."""


def _stored(run: Run) -> dict[str, bytes]:
    return dict(run.server.values(run.leader(), run.name))


def _read(driver: AnyDriver, keys: list[str]) -> dict[str, bytes]:
    """A read may show more keys than it was asked for."""
    values = driver.read(keys)
    return {key: values[key] for key in keys if key in values}


def _await_keys(run: Run, keys: Collection[str]) -> None:
    """Wait until both nodes have these keys. The first write may have chosen another leader."""

    def check() -> None:
        for node in run.server.nodes:
            missing = set(keys) - run.server.values(node, run.name).keys()
            assert not missing, f"a write must reach each replica, and {node.name} lacks {missing}"

    eventually(check)


def _difficult_pairs(run: Run) -> dict[str, bytes]:
    return {run.key(): value for value in difficult_values(run.key())}


# -- effects ---------------------------------------------------------------------------------------


def add_stores_whole_values(run: Run) -> None:
    values = _difficult_pairs(run)
    driver = run.connect()
    for key, value in values.items():
        driver.add(key, value)
    assert_equal(_stored(run), values, "a write must store the whole value")


def a_batch_stores_each_value(run: Run) -> None:
    keys = [run.key() for _ in range(run.driver_type.max_batch)]
    values = {key: text_of(key) for key in keys}
    run.connect().add_many(values)
    assert_equal(_stored(run), values, "a batch must store each of its values")


def read_returns_whole_values(run: Run) -> None:
    values = _difficult_pairs(run)
    writer, reader = run.connect(), run.connect()
    assert_equal(_read(reader, [*values]), {}, "a run that has not written has no keys")
    for key, value in values.items():
        writer.add(key, value)
    _await_keys(run, values)
    assert_equal(_read(reader, [*values, run.key()]), values, "a read must return whole values")


def read_finds_each_of_many_keys(run: Run) -> None:
    values = {key: text_of(key) for key in map(run.key, _NUMBERS)}
    driver = run.connect()
    for key, value in values.items():
        driver.add(key, value)
    _await_keys(run, values)
    keys = [run.key(number) for number in range(MANY_KEYS)]
    assert_equal(_read(driver, keys), values, "a read must find each key")


def read_denies_no_copy(run: Run) -> None:
    key = run.key()
    run.connect().add(key, text_of(key))
    _await_keys(run, [key])
    for node in run.server.nodes:
        values = run.connect(node).read([key])
        assert not isinstance(values, RelayedValues), f"{node.name} must not deny its replica"


def put_replaces_whole_values(run: Run) -> None:
    key = run.key()
    driver = run.connect()
    for value in [*difficult_values(key), b"short"]:
        driver.put(key, value)
        assert_equal(_stored(run), {key: value}, "a write must store the whole value")


def get_returns_whole_values(run: Run) -> None:
    key = run.key()
    writer, reader = run.connect(), run.connect()
    assert_equal(reader.get(key), None, "a run that has not written has no keys")
    for value in difficult_values(key):
        writer.put(key, value)
        assert_equal(reader.get(key), value, "a read must return whole values")
    assert_equal(reader.get(key[:-1]), None, "the beginning of a key is not that key")

    follower = run.connect(run.follower())
    eventually(lambda: assert_equal(follower.get(key), value, "each node must answer a read"))


def delete_removes_one_key(run: Run) -> None:
    key = run.key()
    longer = f"{key}0"
    driver = run.connect()
    driver.delete(key)  # it does not exist
    driver.put(key, b"first")
    driver.put(longer, b"second")
    driver.delete(key)
    assert_equal(_stored(run), {longer: b"second"}, "a deletion must remove exactly its key")
    assert_equal(driver.get(key), None, "a deleted key is absent")


def if_none_match_needs_an_absent_key(run: Run) -> None:
    key = run.key()
    driver = run.connect()
    driver.put_if(key, b"first", None)
    _assert_unmet(driver, key, expected=None)
    assert_equal(_stored(run), {key: b"first"}, "only a write whose condition holds has an effect")


def if_match_needs_the_whole_value(run: Run) -> None:
    key = run.key()
    driver = run.connect()
    current = b"first"
    driver.put(key, current)
    _assert_unmet(driver, run.key(), expected=current)
    for value in difficult_values(key):
        _assert_unmet(driver, key, expected=current[:-1] + b"?")
        driver.put_if(key, value, current)
        current = value
        assert_equal(_stored(run), {key: value}, "only a write whose condition holds has an effect")


def only_one_of_two_equal_conditions_holds(run: Run) -> None:
    """Otherwise, the store would be blamed for the updates that its driver loses."""
    key = run.key()
    drivers = run.connect(), run.connect()
    with ThreadPoolExecutor(len(drivers)) as pool:
        for _ in range(RACES):
            old = text_of(run.key())
            drivers[0].put(key, old)
            writes = [partial(one.put_if, key, text_of(run.key()), old) for one in drivers]
            errors = list(pool.map(error_of, writes))
            assert any(errors), "a conditional write must be atomic, and both have succeeded"


def _assert_unmet(driver: AnyDriver, key: str, *, expected: bytes | None) -> None:
    error = error_of(partial(driver.put_if, key, b"unwanted", expected))
    assert isinstance(error, UnmetError), f"a false condition must raise UnmetError, got {error!r}"


EFFECTS = {
    Kind.ADD: [add_stores_whole_values, a_batch_stores_each_value],
    Kind.SCAN: [read_returns_whole_values, read_finds_each_of_many_keys, read_denies_no_copy],
    Kind.PUT: [put_replaces_whole_values],
    Kind.GET: [get_returns_whole_values],
    Kind.DELETE: [delete_removes_one_key],
    Kind.IF_NONE_MATCH: [if_none_match_needs_an_absent_key],
    Kind.IF_MATCH: [if_match_needs_the_whole_value, only_one_of_two_equal_conditions_holds],
}

# -- one request of each kind, for the clauses about failures --------------------------------------


def _new_pair(run: Run) -> tuple[str, bytes]:
    key = run.key()
    return key, sized(key, MARKED_BYTES)


def _write(run: Run, send: Callable[[AnyDriver], object], key: str, value: bytes | None) -> Write:
    return Write(send, lambda node: run.server.values(node, run.name).get(key) == value)


def _prepare_add(run: Run) -> Write:
    key, value = _new_pair(run)
    return _write(run, lambda driver: driver.add(key, value), key, value)


def _prepare_put(run: Run) -> Write:
    key, value = _new_pair(run)
    return _write(run, lambda driver: driver.put(key, value), key, value)


def _prepare_if_none_match(run: Run) -> Write:
    key, value = _new_pair(run)
    return _write(run, lambda driver: driver.put_if(key, value, None), key, value)


def _prepare_if_match(run: Run) -> Write:
    key, value = _new_pair(run)
    with run.preparing() as driver:
        driver.put(key, b"old")
    return _write(run, lambda driver: driver.put_if(key, value, b"old"), key, value)


def _prepare_delete(run: Run) -> Write:
    key = run.key()
    with run.preparing() as driver:
        driver.put(key, b"old")
    _await_keys(run, [key])
    return _write(run, lambda driver: driver.delete(key), key, None)


def _prepare_get(run: Run) -> Read:
    key, value = _new_pair(run)
    with run.preparing() as driver:
        driver.put(key, value)
    return Read(lambda driver: driver.get(key), value)


def _prepare_scan(run: Run) -> Read:
    values = dict(_new_pair(run) for _ in range(3))
    with run.preparing() as driver:
        for key, value in values.items():
            driver.add(key, value)
    return Read(partial(_read, keys=[*values]), values)


WRITES = {
    Kind.ADD: _prepare_add,
    Kind.PUT: _prepare_put,
    Kind.DELETE: _prepare_delete,
    Kind.IF_NONE_MATCH: _prepare_if_none_match,
    Kind.IF_MATCH: _prepare_if_match,
}
READS = {Kind.SCAN: _prepare_scan, Kind.GET: _prepare_get}
