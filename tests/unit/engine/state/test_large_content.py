"""Large files are compared as streams, as strictly as small ones."""

import gzip
import random
import tracemalloc

import pytest

from straybit.engine.state.facts import compare, differences, expect
from straybit.engine.state.large import BLOCK_BYTES, LARGE_BYTES, LargeContent, prefix_length
from straybit.engine.state.sources import MAX_CONTENT_BYTES, MAX_STREAMED_FILES, source_of

ROWS = b"".join(b"%d\towner %d\t19.99\n" % (number, number) for number in range(100_000))
NOISE = random.Random(0).randbytes(2 * LARGE_BYTES)


def large(data, *, is_text=True, head_bytes=MAX_CONTENT_BYTES):
    """A state with one large file."""
    return {"dump": LargeContent.of([data], is_text=is_text, head_bytes=head_bytes)}


def dump(key, rows=ROWS):
    """A dump that begins and ends with a key that differs in each run, as those of pg_dump do."""
    return b"\\restrict %b\n%b\\unrestrict %b\n" % (key, rows, key)


def flipped(data, offset):
    """The data with one bit flipped."""
    return data[:offset] + bytes([data[offset] ^ 2]) + data[offset + 1 :]


@pytest.fixture(scope="module")
def baseline():
    """What three dumps with keys of different lengths have in common."""
    return expect([large(dump(key)) for key in (b"a", b"bb", b"cccc")])


def test_lines_that_vary_are_ignored_and_named(baseline):
    """A key of another length moves all later bytes, which is no difference."""
    assert baseline.streams
    assert not baseline.has_gaps
    assert differences(baseline, large(dump(b"another"))) == ()
    assert baseline.ignored == (r"dump (line 1: \restrict ..., line 100002: \unrestrict ...)",)


@pytest.mark.parametrize("number", [0, 54_321, 99_999])
def test_a_wrong_line_is_found_anywhere(baseline, number):
    """The difference has the line and its number, even next to a line that varies."""
    rows = ROWS.replace(b"owner %d\t19.99" % number, b"owner %d\t39.99" % number)
    (difference,) = compare(baseline, large(dump(b"other", rows)))
    assert not difference.has_more
    assert str(difference).startswith(f"dump:{number + 2} is ")
    assert "39.99' instead of" in str(difference)


@pytest.mark.parametrize(
    "found",
    [
        dump(b"d")[:-14],
        dump(b"d") + b"more\n",
        dump(b"d").replace(b"unrestrict", b"unrestrist"),
        dump(b"d", ROWS.replace(b"\n777\t", b"\x0b777\t")),
        dump(b"d", ROWS.replace(b"owner 777\t", b"owner\n777\t")),
    ],
    ids=["last line missing", "line added", "beside the key", "lines joined", "line split"],
)
def test_other_damage_is_found(baseline, found):
    """Only the words that vary are ignored."""
    assert len(differences(baseline, large(found))) == 1


def test_a_second_wrong_line_is_noted(baseline):
    """One wrong line may prove what a flip did; two do not."""
    rows = flipped(flipped(ROWS, 10), len(ROWS) - 3)
    (difference,) = compare(baseline, large(dump(b"d", rows)))
    assert difference.has_more


def test_a_file_that_is_missing_or_small_or_new_differs(baseline):
    """A flip may change whether a file is large."""
    assert differences(baseline, {}) == ("dump is missing",)
    assert differences(baseline, {"dump": "\\restrict d\n"})[0].startswith("dump:2 is '' instead")
    assert differences(expect([{"dump": "0\n"}] * 2), large(ROWS))
    assert differences(expect([{}, {}]), large(ROWS))[0].startswith("dump is new: ")


@pytest.mark.parametrize("is_text", [True, False])
@pytest.mark.parametrize("offset", [0, BLOCK_BYTES - 1, BLOCK_BYTES, 2 * LARGE_BYTES - 1])
def test_a_flip_is_found_in_data_without_lines(is_text, offset):
    """Binary data is cut into blocks, and so is a very long line."""
    data = NOISE.replace(b"\n", b" ")
    same = expect([large(data, is_text=is_text) for _ in range(2)])
    assert differences(same, large(data, is_text=is_text)) == ()
    (difference,) = compare(same, large(flipped(data, offset), is_text=is_text))
    assert not difference.has_more


def test_bytes_that_vary_are_ignored_with_their_margin_only():
    """A time in a header does not hide the rest of its block."""
    varies = expect([large(data, is_text=False) for data in (NOISE, flipped(NOISE, 70_000))])
    assert varies.ignored == ("dump (bytes 69992 to 70008)",)
    assert differences(varies, large(flipped(NOISE, 70_001), is_text=False)) == ()
    assert differences(varies, large(flipped(NOISE, 70_020), is_text=False))


def test_lines_in_another_order_must_all_be_there():
    """Lines that move are compared in memory, in any order."""
    orders = [b"ann 1\nbob 2\n" + ROWS, b"bob 2\nann 1\n" + ROWS]
    any_order = expect([large(data) for data in orders])
    assert not any_order.streams
    assert differences(any_order, large(ROWS + b"bob 2\nann 1\n")) == ()
    assert differences(any_order, large(b"ann 3\nbob 2\n" + ROWS))


def test_blocks_whose_digests_vary_are_a_gap():
    """A flip in such a block must not count as harmless."""
    runs = [large(ROWS + end, head_bytes=LARGE_BYTES) for end in (b"", b"one more line\n")]
    assert expect(runs).has_gaps


def test_a_comparison_holds_little_in_memory(tmp_path):
    """Reading and comparing a folder takes a fraction of the size of its files."""
    read = source_of(tmp_path, streams=True)
    rows = 10 * ROWS
    versions = [dump(b"a", rows), dump(b"bb", rows), dump(b"c", flipped(rows, len(rows) - 3))]
    states = []
    tracemalloc.start()
    try:
        for version in versions:
            (tmp_path / "dump").write_bytes(version)  # this overwrites the file of the last run
            states.append({"dump": read()["dump"]})
        found = differences(expect(states[:2]), states[2])
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert found[0].startswith("dump:1000001 is ")
    assert peak < len(rows) / 4


def test_a_compressed_file_is_streamed_decompressed(tmp_path):
    """One varying line would change all later bytes of the compressed file."""
    (tmp_path / "dump.gz").write_bytes(gzip.compress(ROWS, 1))
    content = source_of(tmp_path, streams=True)()["dump.gz"]
    assert content.read(0, 2 * len(ROWS)) == ROWS


def test_only_some_files_are_kept_open(tmp_path):
    """Further large files are compared like small ones."""
    for number in range(MAX_STREAMED_FILES + 1):
        (tmp_path / f"{number:02}").write_bytes(NOISE[: LARGE_BYTES + 1])
    state = source_of(tmp_path, streams=True)()
    assert sum(isinstance(value, LargeContent) for value in state.values()) == MAX_STREAMED_FILES
    assert state[f"{MAX_STREAMED_FILES:02}"] == NOISE[: LARGE_BYTES + 1]


@pytest.mark.parametrize(
    ("first", "second", "length"),
    [("", "a", 0), ("abc", "abd", 2), ("abc", "abcd", 3), (b"xbc", b"abc", 0), ("a", b"a", 0)],
)
def test_the_length_of_a_common_prefix(first, second, length):
    """Text and bytes have none."""
    assert prefix_length(first, second) == length
