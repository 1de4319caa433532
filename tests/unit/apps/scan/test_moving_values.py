"""Values that differ between runs or move, and values inside encodings."""

import base64
import gzip
import json

import msgspec
import pytest
from check_samples import exchange, repetition, reply, sent, shot

from straybit.apps.scan.baseline import read_baseline
from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.moving import find_stored, weigh
from straybit.apps.scan.observation import SubjectRun
from straybit.apps.scan.planner import draw
from straybit.apps.scan.repeat import flips_to_repeat
from straybit.apps.scan.report.files import write_files
from straybit.apps.scan.report.findings import sentence
from straybit.apps.scan.report.terminal import result_lines
from straybit.apps.scan.result import CheckResult
from straybit.engine.capture.candidates import PathAim
from straybit.engine.capture.change import changed_value
from straybit.engine.capture.recording import record
from straybit.engine.capture.unread import Unread
from straybit.engine.state.facts import expect
from straybit.journal.head import describe_run
from straybit.report.values import change_of
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.values import ranked_flips
from straybit_faults.wire import Direction


def recorded(*bodies):
    """The recording of two runs, each with a reply for each of its bodies."""
    runs = [exchange(*(reply("GET order:7", body) for body in run)) for run in bodies]
    return record("test", [(run, 0.1) for run in (runs[0], *runs)])


def order(**members):
    """The only body of a run."""
    return [json.dumps(members).encode()]


def receipt(was="19.99", became="99.99", **rest):
    """The receipt of a flip by path."""
    return Receipt(
        link="", direction=Direction.UP, bytes=((0, 1, 9),), was=was, became=became, **rest
    )


def test_a_random_price_and_what_it_moves_are_flipped_by_path():
    """A constant before it keeps its fixed bits, and so its flip ids."""
    runs = order(shop="east", price=7.5, item="tea"), order(shop="east", price=19.99, item="tea")
    (target,) = recorded(*runs).targets
    assert [value.name for value in target.values] == ["shop"]
    moving = [(value.leaf.name, value.varies) for value in target.moving]
    assert moving == [("price", True), ("item", False)]


@pytest.mark.parametrize(
    ("name", "first", "second"),
    [
        ("orderId", 981, 17),
        ("number", 41, 42),
        ("seen", "2026-01-01T10:00:00", "2026-01-01T10:00:01"),
        ("seen", 1767261600.25, 1767261600.75),
        ("took_ms", 3.5, 2.25),
        ("ref", "3f0e9a52-1b7c-4c1e-9d62-0a1b2c3d4e5f", "7a0e9a52-1b7c-4c1e-9d62-0a1b2c3d4e11"),
        ("proof", "9f86d081884c7d65", "60303ae22b998861"),
        ("state", "Zx81-kQp0_w7Tn", "b4Hs-Ue2L_9aKc"),
    ],
)
def test_generated_values_are_named_but_not_flipped(name, first, second):
    """Ids, counters, times, checksums and nonces are not the application's data."""
    found = recorded(order(**{name: first}), order(**{name: second}))
    assert not found.targets[0].all_values
    assert found.not_reached == (f"{name} in GET order:*",)


def test_a_flip_by_path_counts_the_values_of_earlier_messages_and_can_be_repeated():
    """Its id also works if the next baseline runs happen to have equal values."""
    prices = b'[{"price": 1.25}, {"price": 2.25}]'
    targets = recorded([prices, b'[{"price": 3.5}]'], [prices, b'[{"price": 4.5}]']).targets
    planned = next(flip for flip in draw(targets, seed=0) if flip.by_path)
    assert (planned.ordinal, planned.by_path.occurrence) == (1, 2)
    later = recorded(*[[prices, b'[{"price": 8.5}]']] * 2).targets
    (repeated,) = flips_to_repeat(Flip.parse(str(planned.flip)), later)
    assert (repeated.flip, repeated.ordinal, repeated.value) == (planned.flip, 1, "price")


def test_a_value_after_a_list_that_grows_is_left_out():
    """Its number among the values with its path differs in each run."""
    row = {"price": 1.25}
    runs = [
        [json.dumps([row] * rows).encode(), b'[{"price": %d.5}]' % rows] for rows in range(2, 4)
    ]
    assert not recorded(*runs).targets[1].all_values


@pytest.mark.parametrize(
    ("direction", "request_body", "is_harmless", "is_inconclusive"),
    [
        (Direction.UP, b"19.99", False, False),
        (Direction.DOWN, b"19.990", False, False),
        (Direction.DOWN, b"other", False, True),
        (Direction.UP, b"19.99", True, True),
    ],
)
def test_a_varying_value_without_an_effect_is_never_harmless(
    direction, request_body, is_harmless, is_inconclusive
):
    """It counts as accepted only if the subject sent it, and nothing suggests that it is unused."""
    flip = msgspec.structs.replace(shot(direction=direction), by_path=PathAim("value", 0, 0, True))
    run = SubjectRun(
        evidence=FlipEvidence(delivered=True, is_harmless=is_harmless),
        exchange=exchange(sent("SET order:7", request_body)),
        receipt=receipt(),
    )
    evidence = weigh(flip, run).evidence
    assert (evidence.is_harmless, evidence.is_inconclusive) == (False, is_inconclusive)


def test_a_wrong_value_is_found_in_stored_data_that_is_not_compared():
    """Neither a longer number nor data that every run has proves anything."""
    expected = expect([{"order": price, "limit": "99.99"} for price in ("1.25", "7.50")])
    assert not find_stored(receipt(), expected, {"order": "199.99", "limit": "99.99"})
    assert find_stored(receipt(), expected, {"order": "99.990", "limit": "99.99"}) == (
        "order is '99.990' instead of '19.990'",
    )


@pytest.mark.parametrize(
    ("pack", "remark"), [(base64.b64encode, ""), (gzip.compress, "gzip's checksum refuses")]
)
def test_a_finding_shows_decoded_values(pack, remark):
    """It also says if the format itself refuses the flip."""
    (target,) = recorded(*[[pack(b'{"price": 19.99}')]] * 2).targets
    flip = ranked_flips(target.sent, target.values[0])[0]
    text = sentence(repetition(change=changed_value(target.sent, "value", flip.bit)))
    assert f"returned {float(flip.became)} instead of 19.99" in text
    assert remark in text


def test_a_receipt_shows_decoded_values_but_no_secret():
    """The bytes around the flip may be compressed."""
    change = change_of(receipt(path="body/price", refused_by="gzip's checksum"))
    assert (change.before, change.after) == ("19.99", "99.99 (refused by gzip's checksum)")
    change = change_of(receipt("hunter22", "hunter23", path="body/password"))
    assert (change.before, change.after) == ("***", "***")


def test_a_stored_baseline_finds_a_value_by_its_former_name(tmp_path):
    """Version 0.3 did not look into base64, and named the whole argument."""
    targets = recorded(*[[base64.b64encode(b'{"price": 19.99, "item": "tea"}')]] * 2).targets
    stored = {"message": "GET order:*", "direction": "down", "value": targets[0].values[0].former}
    path = tmp_path / "baseline.json"
    path.write_text(json.dumps({"schema": 2, "values": [stored]}))
    assert [value.value for value in read_baseline(path)(targets)] == ["item", "price"]


def test_every_report_lists_unread_traffic(tmp_path):
    """Each has the link, the reason and the advice."""
    unread = Unread("127.0.0.1:5432", "it is encrypted with TLS", "add sslmode=disable")
    result = CheckResult(seed=0, targets=(), repetitions=(repetition(),), unread=(unread,))
    started = describe_run("check", command="", id="", backend="", seed=0, target="pytest")
    check = write_files(result, tmp_path, started)
    files = [(tmp_path / name).read_text() for name in ("summary.md", "report.html", "result.json")]
    for report in (" ".join(" ".join(result_lines(check)).split()), *files):
        assert all(part in report for part in (unread.link, unread.reason, unread.advice))
