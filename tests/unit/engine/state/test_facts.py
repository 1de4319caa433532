"""What two runs left behind, although some of it varies."""

from __future__ import annotations

import bz2
import gzip
import json
import lzma

import pytest

from straybit.engine.state.facts import differences, expect
from straybit.engine.state.sources import source_of

DUMP = (
    "-- dump\n\\restrict {}\n"
    + "".join(f"order\t{number}.99\n" for number in range(1, 2_000))
    + "\\unrestrict {}\n"
)


def dump(token, data=DUMP):
    """A dump of many lines, with a token that is another one in each run,
    as `pg_dump` writes it.
    """
    return {"shop.sql": data.format(token, token)}


def test_a_line_that_varies_hides_no_damage_in_others():
    """A line that varies hides no damage in other lines, even in a large file with tabs."""
    before = expect([dump("aX3"), dump("b77q"), dump("9")])
    assert differences(before, dump("Z")) == ()
    assert differences(before, dump("Z", DUMP.replace("\t17.99", "\t07.99"))) == (
        r"shop.sql:19 is 'order\t07.99' instead of 'order\t17.99'",
    )
    assert before.ignored == (r"shop.sql (line 2: \restrict ..., line 2002: \unrestrict ...)",)


@pytest.mark.parametrize("lost", ["\torder\t18.99"[:1], "17.99\n", "\\unrestrict {}\n"])
def test_a_missing_part_is_found_next_to_one_that_varies(lost):
    """A missing part, such as a line end, is found next to a part that varies."""
    before = expect([dump("a"), dump("b")])
    assert differences(before, dump("c", DUMP.replace(lost, "", 1)))


def test_a_value_next_to_a_time():
    """A value is compared even if a time in the same JSON object varies."""

    def order(total, at):
        return {"order:7": json.dumps({"total": total, "at": at})}

    before = expect([order("19.99", 1766563200.25), order("19.99", 1766563201.5)])
    assert differences(before, order("19.99", 1766563999.75)) == ()
    assert "39.99" in differences(before, order("39.99", 1766563999.75))[0]


def cart(first, *items):
    """A table whose rows get new ids."""
    rows = {f"carts {number}: item": item for number, item in enumerate(items, first)}
    return {
        **rows,
        **{f"carts {number}: id": str(number) for number in range(first, first + len(items))},
    }


def test_rows_with_new_ids():
    """Each row is compared with the one that had its place."""
    before = expect([cart(8, "table", "lamp"), cart(10, "table", "lamp")])
    assert differences(before, cart(98, "table", "lamp")) == ()
    assert differences(before, cart(98, "tabme", "lamp")) == (
        "carts 98: item is 'tabme' instead of 'table'",
    )
    assert "is missing" in differences(before, cart(98, "table"))[0]
    assert "is new" in differences(before, cart(98, "table", "lamp", "lamp"))[0]


def test_names_without_an_order_are_compared_by_value():
    """Rows named by UUIDs, which have no order, are compared by value."""
    one = "6fa459ea-ee8a-3ca4-894e-db77e160355e", "16fd2706-8baf-433b-82eb-8c7fada847da"
    before = expect([dict(zip(one, "ab", strict=True)), dict(zip(one, "ba", strict=True))])
    assert before.varying == set(one)
    other = "886313e1-3b8a-5372-9b90-0c9aee199e5d", "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
    before = expect([dict(zip(one, "ab", strict=True)), dict(zip(other, "ba", strict=True))])
    third = "00000000-7dec-11d0-a765-00a0c91e6bf6", "ffffffff-7dec-11d0-a765-00a0c91e6bf6"
    assert differences(before, dict(zip(third, "ba", strict=True))) == ()
    assert differences(before, dict(zip(third, "bc", strict=True)))


def snapshot(at, price=b"19.99"):
    """A binary file with a time, as `redis-cli --rdb` writes it."""
    return {
        "dump.rdb": b"REDIS0010\xfa\x05ctime\xc2"
        + at.to_bytes(4, "little")
        + bytes(9)
        + b"\x05price\x05"
        + price
    }


def test_a_binary_file_with_a_time():
    """A time in a binary file is ignored, even in bytes that were the same in all unharmed runs."""
    before = expect([snapshot(1766563200), snapshot(1766563201)])
    assert differences(before, snapshot(1766599999)) == ()
    assert differences(before, snapshot(1766563201, b"39.99"))
    assert differences(before, snapshot(1766563201, b"19.9"))


@pytest.mark.parametrize(
    "runs", [("a\n{}b\n", "c\nd\n{}e\n"), ("{}pears\nplums\n", "pears\n{}plums\n")]
)
def test_lines_are_compared_although_their_number_or_order_varies(runs):
    """A log may have more lines in one run, and a parallel export has no fixed order."""
    before = expect([{"out": run.format("apples 19.99\n")} for run in runs])
    assert differences(before, {"out": "plums\npears\napples 19.99\nz\n"}) == ()
    assert differences(before, {"out": "plums\npears\napples 39.99\nz\n"}) == (
        "out:3 is 'apples 39.99' instead of 'apples 19.99'",
    )


def test_a_missing_line_end_at_the_end_is_a_difference():
    """A missing final line end is a difference, and hides no other differences."""
    assert len(differences(expect([{"a": "1\n", "b": "2"}] * 2), {"a": "1", "b": "3"})) == 2


@pytest.mark.parametrize("compress", [gzip.compress, bz2.compress, lzma.compress])
def test_a_compressed_dump_is_compared_by_its_lines(compress, tmp_path):
    """A compressed dump is compared line by line, since its token changes all compressed bytes."""

    def stored(*how, stop=None):
        (tmp_path / "shop").write_bytes(compress(dump(*how)["shop.sql"].encode())[:stop])
        return {"shop": source_of(tmp_path)()["shop"]}

    before = expect([stored("aX3"), stored("b77q")])
    assert differences(before, stored("Z")) == ()
    assert "07.99" in differences(before, stored("Z", DUMP.replace("\t17.99", "\t07.99")))[0]
    assert differences(before, stored("Z", stop=-9))


def test_a_file_that_cannot_be_compared_is_a_gap():
    """A file that cannot be compared,
    such as an encrypted backup, is a gap rather than proof of no harm.
    """
    assert expect([{"shop.gpg": bytes([run]) * 500} for run in (1, 2)]).has_gaps
    assert not expect([dump("a" * 70), dump("b" * 70)]).has_gaps
    assert not expect([snapshot(1766563200), snapshot(1766563201)]).has_gaps


def test_an_inode_behind_a_time_is_not_compared():
    """Git's index has a time, a device and an inode,
    which only changes when other programs create files.
    """

    def index(time, inode, size=7):
        return {
            "index": bytes(24)
            + time.to_bytes(4)
            + bytes(4)
            + inode.to_bytes(4)
            + size.to_bytes(4)
            + bytes(99)
        }

    usual = expect([index(1, 5), index(2, 5)])
    assert differences(usual, index(3, 6)) == ()
    assert differences(usual, index(3, 5, size=8)) != ()
