"""Quorums over replicas that fail, hang or lag behind."""

import asyncio
import itertools
from contextlib import suppress

import pytest

from straybit.backends.virtual.loop import DeadlockError, VirtualLoop
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.errors import Outdated, S3Error
from straybit_nodes.storage.listing import Batch, Summary, parse_list
from straybit_nodes.storage.placement import holders
from straybit_nodes.storage.record import Record, make_stamp
from straybit_nodes.storage.replica import ReplicaError, StaleVersionError

DEADLINE_S = 0.35


def run(coroutine):
    """Run on virtual time, so that a hanging replica causes no delay."""
    loop = VirtualLoop()
    task = loop.create_task(coroutine)
    with suppress(DeadlockError):  # nothing is left to do
        loop.run_forever()
    return task.result()


class Fake:
    """An in-memory LocalReplica; `mode` is `up`, `down` (fails) or `hung` (never answers)."""

    def __init__(self, node, mode="up"):
        self.node = node
        self.mode = mode
        self.kept = {}
        self.replaced = {}
        self.asked = []

    async def _answer(self, what):
        self.asked.append(what)
        if self.mode == "down":
            raise ReplicaError("down")
        if self.mode == "hung":
            await asyncio.Event().wait()

    async def put(self, record, data):
        await self._answer("put")
        where = record.bucket, record.key
        stamp = self.kept[where][0].stamp if where in self.kept else ""
        if stamp < record.stamp:
            self.kept[where], self.replaced[where] = (record, data), stamp
        elif stamp > record.stamp > self.replaced.get(where, "~"):
            raise StaleVersionError(stamp)
        elif stamp > record.stamp < self.replaced.get(where, "~"):
            raise ReplicaError("who knows")

    async def find(self, bucket, key):
        await self._answer("find")
        return self.kept.get((bucket, key), (None,))[0]

    async def fetch(self, bucket, key, span=None):
        await self._answer("fetch")
        return self.kept.get((bucket, key))

    async def scan(self, bucket, prefix, after, limit):
        await self._answer("scan")
        items = [
            Summary(key, record.stamp, record.deleted, 0, "")
            for (held, key), (record, _) in sorted(self.kept.items())
            if held == bucket and key > after and key.startswith(prefix) and key
        ]
        return Batch(tuple(items[:limit]), more=len(items) > limit)

    async def buckets(self):
        await self._answer("buckets")
        return tuple(record for (_, key), (record, _) in self.kept.items() if not key)


def by_name(replicas):
    return {replica.node: replica for replica in replicas}


def region(*modes, **limits):
    fakes = [Fake(f"storage-{n}", mode) for n, mode in enumerate(modes, 1)]
    ticks = itertools.count(1)
    return Coordinator(
        "storage-1", by_name(fakes), deadline_s=DEADLINE_S, now_ns=lambda: next(ticks), **limits
    ), fakes


def record(stamp, key="k", *, deleted=False):
    return Record(bucket="photos", key=key, stamp=make_stamp(stamp, "storage-1"), deleted=deleted)


MODES = list(itertools.product(["up", "down", "hung"], repeat=3))


@pytest.mark.parametrize("modes", MODES)
def test_a_write_wants_two_of_three(modes):
    """A write is acknowledged exactly when two holders have it, whichever fail or hang."""
    coordinator, fakes = region(*modes)
    write = coordinator.write(record(1), b"data")
    if modes.count("up") >= 2:
        run(write)
        assert sum(bool(fake.kept) for fake in fakes) == modes.count("up")
    else:
        with pytest.raises(S3Error) as refused:
            run(write)
        assert refused.value.code == "ServiceUnavailable"


@pytest.mark.parametrize(
    "before", [modes for modes in MODES if modes.count("up") >= 2 and "hung" not in modes]
)
@pytest.mark.parametrize("after", MODES)
def test_a_read_sees_every_acknowledged_write_or_fails(before, after):
    """Whichever holders miss the write or the read, it returns the newest version or fails,
    never an older one.
    """
    coordinator, fakes = region("up", "up", "up")
    run(coordinator.write(record(1), b"old"))
    for fake, mode in zip(fakes, before, strict=True):
        fake.mode = mode
    run(coordinator.write(record(2), b"new"))
    for fake, mode in zip(fakes, after, strict=True):
        fake.mode = mode
    read = coordinator.fetch("photos", "k")
    if after.count("up") >= 2:
        assert run(read) == (record(2), b"new")
    else:
        with pytest.raises(S3Error):
            run(read)


def test_a_key_is_absent_only_if_two_say_so():
    """With only one reachable holder, a read fails instead of reporting the key as absent."""
    coordinator, _ = region("up", "up", "down")
    assert run(coordinator.fetch("photos", "k")) is None
    coordinator, _ = region("up", "down", "down")
    with pytest.raises(S3Error):
        run(coordinator.fetch("photos", "k"))


def test_a_deleted_key_stays_deleted_though_one_missed_it():
    """A holder that missed a delete cannot bring the object back."""
    coordinator, fakes = region("up", "up", "up")
    run(coordinator.write(record(1), b"data"))
    fakes[0].mode = "down"
    run(coordinator.write(record(2, deleted=True)))
    fakes[0].mode = "up"
    assert run(coordinator.fetch("photos", "k")) is None
    assert run(coordinator.find("photos", "k")) is None
    page = run(coordinator.page("photos", parse_list({})))
    assert page.contents == ()


def test_a_healthy_read_asks_two_and_no_more():
    """The third holder is not asked as long as two answer, and the data is read once."""
    coordinator, fakes = region("up", "up", "up")
    run(coordinator.write(record(1), b"data"))
    for fake in fakes:
        fake.asked.clear()
    run(coordinator.fetch("photos", "k"))
    assert [bool(fake.asked) for fake in fakes].count(True) == 2
    assert [fake.asked for fake in fakes if fake.asked] == [["find", "fetch"], ["find"]]


@pytest.mark.parametrize("missing", [(), (2,), (2, 3)])
def test_a_list_may_miss_one_node_of_the_region(missing):
    """With one node down, a list has every acknowledged object; with two, it is refused."""
    coordinator, fakes = region("up", "up", "up", "up", "up")
    keys = [f"key-{n}" for n in range(20)]
    for n, key in enumerate(keys):
        fakes[n % 5].mode = "down"
        if (
            sum(
                fake.mode == "up"
                for fake in fakes
                if fake.node in holders([f.node for f in fakes], "photos", key)
            )
            >= 2
        ):
            run(coordinator.write(record(1, key), b""))
        fakes[n % 5].mode = "up"
    for n in missing:
        fakes[n].mode = "down"
    listing = coordinator.page("photos", parse_list({}))
    if len(missing) < 2:
        assert [item.key for item in run(listing).contents] == sorted(keys)
    else:
        with pytest.raises(S3Error):
            run(listing)


def test_a_bucket_wants_a_majority_and_is_then_known_here():
    """A bucket created on other nodes is found, stored locally, and not looked up again."""
    coordinator, fakes = region("up", "up", "up")
    made = Record(bucket="photos", key="", stamp=make_stamp(1, "storage-2"))
    fakes[1].kept["photos", ""] = (made, b"")
    fakes[2].kept["photos", ""] = (made, b"")
    assert run(coordinator.bucket("photos")) == made
    fakes[1].mode = fakes[2].mode = "down"
    assert run(coordinator.bucket("photos")) == made
    with pytest.raises(S3Error):
        run(coordinator.bucket("unknown"))
    with pytest.raises(S3Error):
        run(coordinator.write(Record(bucket="other", key="", stamp=make_stamp(1, "storage-1"))))


def test_a_defect_of_ours_is_not_taken_for_a_failed_replica():
    """An unexpected exception from a replica propagates unchanged."""
    coordinator, fakes = region("up", "up", "up")

    async def broken(*_):
        raise ZeroDivisionError

    fakes[0].find = broken
    with pytest.raises(ZeroDivisionError):
        run(coordinator.fetch("photos", "k"))


def test_holders_are_spread_and_keep_their_keys():
    """Every node holds its share of keys,
    and adding a node moves only the keys that it takes over.
    """
    nodes = [f"storage-{n}" for n in range(1, 9)]
    before = {key: holders(nodes, "photos", str(key)) for key in range(800)}
    shares = [sum(node in held for held in before.values()) for node in nodes]
    assert min(shares) > 200
    assert max(shares) < 400
    for key, held in before.items():
        now = holders([*nodes, "storage-9"], "photos", str(key))
        assert "storage-9" in now or now == held
    assert holders(nodes[:2], "photos", "k") in {
        ("storage-1", "storage-2"),
        ("storage-2", "storage-1"),
    }


def test_a_page_looks_beyond_many_delete_markers():
    """A page is filled over several rounds if most records are delete markers."""
    coordinator, _ = region("up", "up", "up", pull_keys=3)
    for n in range(12):
        run(coordinator.write(record(1, f"k{n:02}", deleted=n % 6 != 5)))
    page = run(coordinator.page("photos", parse_list({})))
    assert [item.key for item in page.contents] == ["k05", "k11"]
    assert page.next_token == ""
    coordinator = Coordinator("storage-1", coordinator.replicas, pulls=1, pull_keys=3)
    page = run(coordinator.page("photos", parse_list({})))
    assert page.contents == ()
    after = run(coordinator.page("photos", parse_list({"continuation-token": page.next_token})))
    assert [item.key for item in after.contents] == ["k05"]


def test_a_write_that_was_held_back_does_not_win():
    """A coordinator that resumes with an old request changes nothing,
    since holders refuse older versions.
    """
    coordinator, fakes = region("up", "up", "up")
    run(Coordinator("storage-2", by_name(fakes)).write(record(2), b"new"))
    with pytest.raises(Outdated) as refused:
        run(coordinator.write(record(1), b"old"))
    assert refused.value.newest == record(2).stamp
    assert run(coordinator.fetch("photos", "k")) == (record(2), b"new")


def test_a_write_that_may_have_been_read_is_not_made_again():
    """A version that two holders stored before a newer one arrived is acknowledged
    and keeps its stamp.
    """
    coordinator, (one, *others) = region("up", "up", "up")
    elsewhere = Coordinator("storage-2", by_name([one, *others]), deadline_s=DEADLINE_S)
    one.mode = "down"
    run(elsewhere.write(record(1), b"old"))
    run(elsewhere.write(record(2), b"new"))
    one.mode = "up"
    run(coordinator.write(record(1), b"old"))
    assert run(coordinator.fetch("photos", "k")) == (record(2), b"new")


def test_a_write_of_unknown_fate_is_an_error():
    """After two newer versions, it is unknown whether the version was ever read."""
    coordinator, (one, *others) = region("up", "up", "up")
    elsewhere = Coordinator("storage-2", by_name([one, *others]), deadline_s=DEADLINE_S)
    one.mode = "down"
    for number in (2, 3):
        run(elsewhere.write(record(number), b"new"))
    one.mode = "up"
    with pytest.raises(S3Error) as refused:
        run(coordinator.write(record(1), b"old"))
    assert not isinstance(refused.value, Outdated)


@pytest.mark.parametrize("deleted", [False, True])
def test_reads_do_not_go_back_after_a_failed_write(deleted):
    """Once a read has returned a version that a failed write left on one holder,
    every later read returns it.
    """
    _, fakes = region("up", "up", "up")
    coordinators = [Coordinator(fake.node, by_name(fakes), deadline_s=DEADLINE_S) for fake in fakes]
    run(coordinators[0].write(record(1), b"old"))
    fakes[0].mode = fakes[1].mode = "down"
    with pytest.raises(S3Error):
        run(coordinators[2].write(record(2, deleted=deleted), b"" if deleted else b"new"))
    fakes[0].mode = fakes[1].mode = "up"
    new = None if deleted else (record(2), b"new")
    assert [run(coordinators[each].fetch("photos", "k")) for each in (2, 0, 1)] == [new] * 3


def test_a_read_that_cannot_confirm_what_it_found_is_an_error():
    """A version that a failed write left on one holder is not returned
    until a second holder can store it.
    """
    coordinator, (one, two, three) = region("up", "up", "up")
    run(coordinator.write(record(1), b"old"))
    one.kept["photos", "k"] = (record(2), b"new")
    three.mode = "down"

    async def full(*_):
        raise ReplicaError("the disk refused")

    two.put = full
    with pytest.raises(S3Error):
        run(coordinator.fetch("photos", "k"))
