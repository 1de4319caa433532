"""One detector recognises complaints, and compares them with baseline runs."""

import pytest

from straybit.quoting import gate
from straybit.quoting.complaints import (
    SERVICE_LOGS,
    Complaint,
    KnownComplaints,
    cause_of_exit,
    names_a_check,
)


def test_words_or_a_pattern_make_a_complaint():
    """A user's pattern replaces the words, and also matches indented lines."""
    assert SERVICE_LOGS.detect("order refused\n", "shop") == Complaint("shop", "order refused")
    assert SERVICE_LOGS.detect("order accepted") is None
    assert SERVICE_LOGS.detect("  raise error") is None
    own = SERVICE_LOGS.with_pattern("odd")
    assert own.detect("  odd price").words == "odd price"
    assert own.detect("order refused") is None


def test_a_complaint_is_new_only_if_more_than_its_ids_differ():
    """The same words from another service are new, unless services share their baseline."""
    baseline = [Complaint("shop", "warning: request 1f2e took 12 ms")]
    again = Complaint("shop", "warning: request 9c01 took 7 ms")
    elsewhere = Complaint("bank", again.words)
    other = Complaint("shop", "wrong checksum")
    assert KnownComplaints(baseline).new_among([again, elsewhere, other]) == [elsewhere, other]
    assert elsewhere in KnownComplaints(baseline, per_service=False)


def test_a_secret_that_is_learned_later_is_masked_but_makes_no_new_kind():
    """Otherwise a complaint from a baseline run would count as noticing a flip."""
    complaint = Complaint("shop", "login with red-apples failed")
    known = KnownComplaints([complaint])
    gate.learn_secret("red-apples")
    assert complaint in known
    assert complaint.brief == "login with *** failed"
    gate.forget()


@pytest.mark.parametrize(
    "line",
    [
        "sha256sum: WARNING: 1 computed checksum did NOT match",
        "gzip: stdin: invalid compressed data--crc error",
        "a.txt  bad CRC 1a2b3c4d  (should be 5e6f7a8b)",
        "zipfile.BadZipFile: Bad CRC-32 for file 'a.txt'",
        "An error occurred (BadDigest) when calling the PutObject operation",
        "<Code>SignatureDoesNotMatch</Code>",
        "download failed: s3://a/b Expected checksum yZRlqg== did not match calculated checksum",
        "Load(<data/1f2e>) returned error: ciphertext verification failed",
        "ssh_dispatch_run_fatal: message authentication code incorrect",
        "E: Hash Sum mismatch",
        "shop.errors.ChecksumError: order 7",
        '{"error": "checksum_mismatch"}',
    ],
)
def test_a_failed_check_is_recognised(line):
    """Programs say in many ways that a checksum did not match."""
    assert names_a_check(line)


@pytest.mark.parametrize(
    "line",
    [
        "error: price too high, see /opt/ssl/crc.log",
        "error: cannot open /var/checksum_mismatch/7",
        "cannot load postgres://db/shop?sslmode=disable&crc_error=1",
        "error in host=db sslmode=disable",
        "shop.checksum_error.RuleError: price too high",
        "checksum_error.py:7: price too high",
        "shop.rb:3:in `checksum_error': price too high",
        "crc: error: price too high",
        "12:00:01 checksum ERROR: price too high",
        'rejected {"price": 99.99, "crc": "0badc0de", "signature": "ann"}',
        'rejected {"price": 99.99, "checksum_error": false}',
        "failed with no checksum error",
        "failed: copy --ignore-checksum-mismatch --crc_error",
        "SQLSTATE[23000]: Integrity constraint violation",
        "DataIntegrityViolationException: referential integrity check failed",
        "invalid MAC address",
        "invalid checksum algorithm",
        "password hash does not match",
        "function signature mismatch",
        "daily digest failed",
        "SSL connection has been closed unexpectedly",
    ],
)
def test_mentioning_a_check_is_no_failed_check(line):
    """Paths, names, options, data and rules of the business may have the same words."""
    assert not names_a_check(line)


@pytest.mark.parametrize(
    ("at", "last_line", "cause"),
    [
        (0.01, "Node.js v20.19.0", "Error: Socket closed"),
        (0.01, "fatal: no space left", "fatal: no space left"),
        (60.0, "shutting down", "shutting down"),
    ],
)
def test_an_exit_is_explained_by_the_exception_that_ended_the_log(at, last_line, cause):
    """An exception that the service has outlived is not the cause."""
    log = [(0.0, "Error: Socket closed"), (0.0, "    at TCP.done (net:343)"), (at, last_line)]
    assert cause_of_exit([*log, (at, "")]) == cause
