"""Protected values that a file keeps, and how a later run finds them again."""

import json

import msgspec
import pytest
from check_samples import repetition, reply, shot

from straybit.apps.scan.baseline import compare, read_baseline, write_baseline
from straybit.apps.scan.gates import judge_gates
from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.files import write_files
from straybit.apps.scan.result import CheckResult, Skipped
from straybit.apps.scan.values import judge_values
from straybit.engine.capture.messages import Capture
from straybit.engine.capture.recording import record
from straybit.journal.head import describe_run


def judged(*names, kind="GET order:*", check="a checksum", link="127.0.0.1:6379"):
    """Return values in which a check noticed every flip, or with `check=""` none."""
    ending = FlipResult.NOTICED if check else FlipResult.PASSED
    shots = [msgspec.structs.replace(shot(kind=kind, value=name), link=link) for name in names]
    return judge_values([repetition(ending, of=one, check=check) for one in shots])


@pytest.fixture
def kept(tmp_path):
    """A file with two values."""
    assert write_baseline(tmp_path / "new" / "baseline.json", judged("price", "item")) == 2
    return read_baseline(tmp_path / "new" / "baseline.json")([])


def test_a_value_is_found_again_after_refactorings(kept):
    """A baseline value is still found after its port and key have changed."""
    moved = judged("price", "item", kind="GET purchase:*", link="127.0.0.1:7000")
    assert compare(kept, moved) == compare(kept, judged("price", "item"))
    assert compare(kept, moved).lost == compare(kept, moved).missing == ()


def test_a_value_that_lets_damage_through_is_lost(kept):
    """A value that lost its protection is reported,
    even if a protected one elsewhere has the same name.
    """
    now = (*judged("price", check=""), *judged("item"), *judged("price", kind="GET cart:*"))
    assert [one.name for one in compare(kept, now).lost] == ["price"]


def test_a_value_that_nobody_sends_is_missing(kept):
    """A baseline value that is no longer sent is listed as missing,
    which is neither a failure nor a pass.
    """
    assert [one.value for one in compare(kept, judged("item")).missing] == ["price"]


def test_a_file_that_keeps_flips_is_read_as_the_values_that_hold_them(tmp_path):
    """A baseline of flips is read as the values they hit,
    ignoring bits of names and of the checksum.
    """
    data = b'0badc0de {"price": 19.99, "item": "apples"}'
    targets = record(
        "t", [(Capture((reply("GET order:1", data),)), 0.1)] * 3, [bytes.fromhex("0badc0de")]
    ).targets
    place = {
        "kind": "GET order:*",
        "direction": "down",
        "field": "value",
        "link": "127.0.0.1:6379",
        "test": "t",
    }
    flips = [
        {"shot": {**place, "bit": 8 * data.index(text) + 1}, "noticed_by": "Torn"}
        for text in (b"19.99", b"9.99", b"apples", b"badc", b"price")
    ]
    (tmp_path / "old.json").write_text(json.dumps({"flips": flips, "schema": 1}))
    assert [one.value for one in read_baseline(tmp_path / "old.json")(targets)] == ["item", "price"]


def test_any_other_file_is_one_clear_error(tmp_path):
    """An unreadable baseline raises an error that names the file and says what to do."""
    (tmp_path / "a.json").write_text("[]")
    with pytest.raises(
        ValueError, match=r"a\.json cannot be read: .*; delete it to make a new one"
    ):
        read_baseline(tmp_path / "a.json")
    assert read_baseline(tmp_path / "none.json") is None


def test_a_value_that_was_not_flipped_in_time_is_named_and_gives_no_verdict(kept, tmp_path):
    """A baseline value that was never flipped may have lost its checksum,
    so CI files report no verdict.
    """
    sent = reply("GET order:1", b'{"price": 19.99, "item": "apples"}')
    targets = record("t", [(Capture((sent,)), 0.1)] * 3).targets
    result = CheckResult(seed=0, targets=targets, repetitions=(judged("item")[0].example,))
    trouble = judge_gates(result, baseline=lambda _: kept).trouble
    assert "were not flipped" in trouble
    write_files(
        result,
        tmp_path,
        describe_run("check", command="", id="", backend="", seed=0, target=""),
        (),
        trouble,
    )
    assert "<error" in (tmp_path / "junit.xml").read_text()
    assert "Never flipped, and not counted: price in GET" in (tmp_path / "summary.md").read_text()


@pytest.mark.parametrize(
    "others", [judged("item"), judged("price", "item", kind="GET cart:*", check="")]
)
@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_value_for_which_there_was_no_time_neither_passes_nor_fails(kept, others, is_recorded):
    """If time ran out before a kept value or its test,
    other values of the same name do not take its place.
    """
    targets = record(
        "t", [(Capture((reply("GET order:1", b'{"price": 19.99, "item": "apples"}'),)), 0.1)] * 3
    ).targets
    late = Skipped(
        "1 slow tests", "there was no time to repeat them; allow more with --straybit-time"
    )
    result = CheckResult(
        seed=0,
        targets=targets if is_recorded else (),
        skipped=() if is_recorded else (late,),
        repetitions=tuple(one.example for one in others),
    )
    assert "were not flipped; allow more" in judge_gates(result, baseline=lambda _: kept).trouble


def test_a_limit_is_met_if_no_flip_changed_the_result():
    """A command that repairs all damage silently has no value to judge,
    and does not fail with 0 of 0.
    """
    targets = record(
        "t", [(Capture((reply("GET order:1", b'{"price": 19.99}'),)), 0.1)] * 3
    ).targets
    result = CheckResult(seed=0, targets=targets, repetitions=(repetition(is_harmless=True),))
    assert [gate.met for gate in judge_gates(result, fail_under=1).expectations] == [True]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_baseline_that_an_editor_saved_is_read(kept, tmp_path, encoding):
    """A baseline may have a byte-order mark, or be in UTF-16."""
    path = tmp_path / "new" / "baseline.json"
    path.write_text(path.read_text(), encoding=encoding)
    assert read_baseline(path)([]) == kept


def test_more_time_is_not_advised_if_a_flip_broke_the_test():
    """If too few values were tried because their test was dropped, the message says that."""
    sent = reply("GET order:1", b'{"price": 19.99, "item": "apples", "note": "ripe"}')
    targets = record("t", [(Capture((sent,)), 0.1)] * 3).targets
    dropped = Skipped("t", "no longer passes")
    result = CheckResult(seed=0, targets=targets, repetitions=(repetition(),), skipped=(dropped,))
    trouble = judge_gates(result, fail_under=0.5).trouble
    assert trouble.startswith("only 1 of 3 values")
    assert trouble.endswith("t no longer passes without a flip, so its flips ended early")
