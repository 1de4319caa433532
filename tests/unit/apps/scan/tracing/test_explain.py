"""Who noticed a damaged value, judged by what happens if checksum functions believe the damage."""

import hashlib
import hmac
import json
import pickle
import zlib
from base64 import b64encode
from types import SimpleNamespace

import pytest
from check_samples import exchange, reply, shot

from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.observation import CallTrace, SubjectRun
from straybit.apps.scan.tracing import digests
from straybit.apps.scan.tracing.digests import ChecksumWatch, Digests, damage_in, find_damage
from straybit.apps.scan.tracing.explain import CHECKSUM, LISTED, SERVER, TracedFlip, explain
from straybit.engine.experiment.loop import run_attempts
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.runner import Failure

DATA = b'0badc0de {"id": 4021, "item": "apples", "price": 19.99}'
PRICE = DATA.index(b"19.99")
DAMAGED = DATA.replace(b"19.99", b"39.99")


@pytest.fixture(scope="module")
def functions():
    """Checksum functions that are wrapped as in a check. The originals come back afterwards."""
    real = {module: dict(vars(module)) for module in (hashlib, zlib, hmac)}
    digests.install()
    yield
    digests.WATCH.is_on = False
    for module, names in real.items():
        vars(module).update(names)


def recoded(data):
    """The same JSON, written in another way."""
    return json.dumps(json.loads(data), sort_keys=True, separators=(",", ":")).encode()


@pytest.mark.parametrize(
    "checksum",
    [
        lambda data: f"{zlib.crc32(data):08x}",
        lambda data: zlib.crc32(recoded(data)),
        lambda data: hashlib.sha256(data).hexdigest(),
        lambda data: hashlib.new("md5", data).digest(),
        lambda data: hmac.new(b"key", data, "sha256").hexdigest(),
        lambda data: hmac.digest(b"key", data, digest="sha1"),
        lambda data: type("Signer", (), {"kind": hashlib.sha1})().kind(data).digest(),
        lambda data: pickle.loads(pickle.dumps(hashlib.md5))(data).digest(),
    ],
)
def test_a_function_that_believes_the_damage_computes_the_original_checksum(functions, checksum):
    """A function that believes the damage returns the original checksum,
    even for re-encoded data.
    """
    watch, damage = digests.WATCH, damage_in(DATA, PRICE, 1)
    watch.begin(None)
    original, damaged = checksum(DATA[9:]), checksum(DAMAGED[9:])
    watch.begin(damage)
    assert checksum(DAMAGED[9:]) == damaged != original
    assert watch.digests().of_damage
    watch.begin(damage, ignores_flip=True)
    assert checksum(DAMAGED[9:]) == original
    assert watch.digests().of_damage


def test_a_checksum_that_is_continued_is_still_one_of_the_damage(functions):
    """If a CRC is computed piece by piece, the last one is noted,
    since that is the one which is compared.
    """
    digests.WATCH.begin(damage_in(DATA, PRICE, 1))
    last = zlib.crc32(b"the next piece", zlib.crc32(DAMAGED))
    assert last.to_bytes(4) in digests.WATCH.digests().of_damage


def test_a_short_word_is_not_found_in_a_longer_one():
    """A short word is not matched inside a longer one,
    where undoing it would change another checksum.
    """
    damage = damage_in(b'{"n": 1}', 6, 1)
    assert damage.after == b'{"n": 3}'
    assert find_damage(b"the number 3 is here", damage.after, damage.at) == 11
    assert find_damage(b"the number 33 is here", damage.after, damage.at) == -1


def test_a_watch_that_is_off_notes_nothing():
    """An inactive watch records nothing,
    although other tests also run with the wrapped functions.
    """
    watch = ChecksumWatch()
    watch.note(b"1234", digests.DigestOf.OTHER)
    assert watch.digests() == Digests()


FAILED = Failure(what="AssertionError")
CRC = bytes.fromhex("0badc0de")


def observed(*, wire=(), failure=FAILED, answer=DATA, digests=None, **seen):
    """One run with a flip."""
    return SubjectRun(
        was_watched=True,
        evidence=FlipEvidence(delivered=True, wire=wire, failure=failure),
        exchange=exchange(reply("GET a", answer)),
        seen=CallTrace(digests=digests or Digests(of_damage=(b"else",), by_product=True), **seen),
    )


def told(first, *others):
    """Return the conclusion from these runs, given in the order in which the flip is repeated."""
    rest = iter(others)
    driver = SimpleNamespace(
        run=lambda _: next(rest) or SubjectRun(evidence=FlipEvidence(delivered=False))
    )
    return run_attempts(
        driver,
        explain(Probe("test", TracedFlip(shot())), first, listed=0, baseline_exceptions=lambda: ()),
    )


REFUSED = observed(errors=("Torn shop.py:7",), is_own=False, raised=("Torn shop.py:7",))
BELIEVED = Digests(of_damage=(CRC,), by_product=True)


def test_a_test_that_ends_differently_was_protected_by_a_checksum():
    """The checksum of the undamaged data came with it."""
    assert told(REFUSED, observed(failure=None, digests=BELIEVED), REFUSED).check == CHECKSUM


def test_a_conflict_with_what_the_first_run_left_behind_is_no_check():
    """The second run ends differently with or without the override."""
    accepted = observed(failure=None)
    conflict = {"errors": ("Duplicate shop.py:9",), "is_own": False}
    assert not told(accepted, observed(**conflict, digests=BELIEVED), observed(**conflict)).check


def test_a_business_rule_that_quotes_a_checksum_is_no_check():
    """The override changes the checksum in the error's message, and nothing else."""
    wrong = Digests(of_damage=(bytes.fromhex("12345678"),), by_product=True)
    refused = observed(texts=("too high (ref 12345678)",), digests=wrong, is_own=False)
    believing = observed(texts=("too high (ref 0badc0de)",), digests=BELIEVED, is_own=False)
    assert not told(refused, believing, refused).check


def test_a_checksum_that_was_never_sent_is_no_check():
    """A checksum that was never sent,
    such as one for choosing a server or for a log, is not a check.
    """
    elsewhere = observed(failure=None, digests=BELIEVED, answer=DATA[9:])
    found = told(REFUSED, elsewhere, REFUSED)
    assert (found.check, found.raised, found.is_wrong) == ("", ("Torn",), False)


def test_words_that_always_differ_prove_nothing():
    """Text that differs in every run, such as a time, is not evidence of a check."""
    first, second, third = (
        observed(texts=(f"at {second}",), digests=BELIEVED, reached=True) for second in range(3)
    )
    first = observed(texts=first.seen.texts, reached=True)
    found = told(first, second, third)
    assert (found.check, found.is_wrong) == ("", True)
    assert told(first, second, first).check == CHECKSUM


def test_a_check_that_asks_again_is_a_check_although_the_test_also_asks_again():
    """Both ends look alike, but the damaged value reached the test only
    while the checksum believed it.
    """
    asked = {"failure": None, "wire": ("the client sent GET a again",)}
    believing = observed(**asked, digests=BELIEVED, reached=True)
    assert told(observed(**asked), believing, observed(**asked)).check == CHECKSUM
    assert told(observed(**asked), believing, observed(**asked, reached=True)).is_wrong


def test_a_test_that_compares_has_noticed_nothing():
    """It received the wrong value, whether it fails or asks again.

    If somebody else refused it, that is unclear.
    """
    assert told(observed(digests=Digests()), observed(digests=Digests())).is_wrong
    polls = observed(
        failure=None, wire=("the client sent GET a again",), digests=Digests(), reached=True
    )
    assert told(polls, polls).is_wrong
    refused = observed(digests=Digests(), raised=("SoldOut shop.py:9",))
    assert told(refused, refused).raised == ("SoldOut",)


def test_checks_that_are_not_in_checksum_functions_of_the_process():
    """An exception that the project lists is a check,
    and so is a server that verifies the checksum.
    """
    assert told(observed(listed=1)).check == LISTED
    digests = Digests(of_original=frozenset([bytes.fromhex("00112233445566778899aabbccddeeff")]))
    digest = b64encode(*digests.of_original)
    error = ("127.0.0.1:9000 answered with the error 400",)
    head = b"PUT /a HTTP/1.1\r\nContent-MD5: %s\r\n\r\n\xff\x00" % digest
    refused = observed(wire=error, digests=digests, answer=head)
    accepted = observed(failure=None)
    assert told(refused, accepted, refused).check == SERVER
    # A hash that serves as an id: the server accepts intact data with any id.
    assert told(refused, accepted, accepted, refused).check == ""
    assert told(refused, refused, refused).check == ""


def test_stored_damage_is_certain_only_if_it_is_stored_again():
    """Data that differs only once, for example because of a background job, is no finding."""
    right = observed(failure=None, digests=Digests())
    stored = right.with_evidence(state_differs=True)
    assert told(stored, stored).is_certain
    assert not told(stored, right).is_certain
