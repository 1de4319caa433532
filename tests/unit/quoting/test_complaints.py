"""One detector recognises complaints, and compares them with baseline runs."""

from straybit.quoting import gate
from straybit.quoting.complaints import SERVICE_LOGS, Complaint, KnownComplaints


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
