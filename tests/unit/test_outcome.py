"""The table that decides the outcome of every trial."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from straybit.outcome import DANGEROUS, TABLE, Evidence, Outcome, by_luck, describe_outcome, judge

OK = Evidence(delivered=True)

ROWS = [
    (Evidence(delivered=False), Outcome.INVALID),
    (Evidence(delivered=True, golden_ok=False), Outcome.INVALID),
    (Evidence(delivered=True, host_ok=False), Outcome.INVALID),
    (Evidence(delivered=True, adopted=True, spread=1), Outcome.SPREAD),
    (Evidence(delivered=True, spread=7, detected_by=("value-bounds",)), Outcome.SPREAD),
    (Evidence(delivered=True, latent=True), Outcome.LATENT),
    (Evidence(delivered=True, adopted=True), Outcome.SILENT),
    (Evidence(delivered=True, served=True), Outcome.SILENT),
    (Evidence(delivered=True, adopted=True, detected_by=("client:etag",)), Outcome.NOTICED),
    (Evidence(delivered=True, served=True, detected_by=("client:sha256",)), Outcome.NOTICED),
    (Evidence(delivered=True, crashed=("gossip-2",)), Outcome.CRASH),
    (Evidence(delivered=True, hung=True), Outcome.HANG),
    (Evidence(delivered=True, lost=True), Outcome.DEGRADED),
    (Evidence(delivered=True, lost=True, detected_by=("gossip-crc",)), Outcome.DETECTED),
    (Evidence(delivered=True, degraded=("recovered in 7 s, budget 5 s",)), Outcome.DEGRADED),
    (Evidence(delivered=True, recovered=False, detected_by=("gossip-crc",)), Outcome.DEGRADED),
    (Evidence(delivered=True, detected_by=("gossip-crc",)), Outcome.DETECTED),
    (Evidence(delivered=True, detected_by=("parse",)), Outcome.DETECTED),
    (OK, Outcome.MASKED),
]

WORSE = {
    "delivered": st.just(False),
    "golden_ok": st.just(False),
    "host_ok": st.just(False),
    "spread": st.integers(1, 9),
    "latent": st.just(True),
    "adopted": st.just(True),
    "served": st.just(True),
    "crashed": st.just(("gossip-1",)),
    "hung": st.just(True),
    "degraded": st.just(("slow",)),
    "recovered": st.just(False),
}

evidence = st.builds(
    Evidence,
    delivered=st.booleans(),
    golden_ok=st.booleans(),
    host_ok=st.booleans(),
    spread=st.integers(0, 3),
    latent=st.booleans(),
    adopted=st.booleans(),
    served=st.booleans(),
    detected_by=st.sampled_from([(), ("gossip-crc",), ("parse",)]),
    crashed=st.sampled_from([(), ("lb-1",)]),
    hung=st.booleans(),
    degraded=st.sampled_from([(), ("slow",)]),
    recovered=st.booleans(),
)


@pytest.mark.parametrize(("facts", "outcome"), ROWS)
def test_each_row(facts, outcome):
    """Each row of the table is reached by the evidence it names."""
    assert judge(facts) is outcome


def test_every_outcome_has_a_row():
    """The table has one row per outcome, in the order of precedence,
    and the cases above reach them all.
    """
    assert [row.outcome for row in TABLE] == list(Outcome)
    assert {outcome for _, outcome in ROWS} == set(Outcome)


def test_the_order_is_the_documented_one():
    """The order is worst first, as in the reference."""
    order = "INVALID SPREAD LATENT SILENT NOTICED CRASH HANG DEGRADED DETECTED MASKED"
    assert " ".join(Outcome) == order


@given(evidence, st.data())
def test_worse_evidence_never_gives_a_better_outcome(facts, data):
    """Adding a bad fact never improves the outcome."""
    name = data.draw(st.sampled_from(sorted(WORSE)))
    worse = msgspec.structs.replace(facts, **{name: data.draw(WORSE[name])})
    assert judge(worse).rank <= judge(facts).rank


@given(evidence)
def test_only_clean_evidence_is_green(facts):
    """DETECTED and MASKED mean that nothing wrong was held or served anywhere,
    and that the cluster recovered.
    """
    if judge(facts) in (Outcome.DETECTED, Outcome.MASKED):
        assert not any(
            [facts.wrong, facts.spread, facts.latent, facts.crashed, facts.hung, facts.degraded]
        )
        assert facts.delivered
        assert facts.recovered


@given(evidence)
def test_silent_means_nobody_noticed(facts):
    """A detection that names the trial turns SILENT into NOTICED, and nothing else does."""
    if judge(facts) is Outcome.SILENT:
        assert (
            judge(msgspec.structs.replace(facts, detected_by=("client:etag",))) is Outcome.NOTICED
        )


def test_dangerous_ones():
    """These are the outcomes that a campaign counts."""
    assert {"SPREAD", "LATENT", "SILENT", "CRASH", "HANG"} == DANGEROUS


def test_luck_is_no_catch():
    """A detection is luck only if it consists of parse errors,
    of a node or a client, without a real check.
    """
    assert by_luck(["parse"])
    assert by_luck(["client:parse", "parse"])
    assert not by_luck(["client:parse", "client:checksum"])
    assert not by_luck(["parse", "gossip-crc"])
    assert not by_luck([])


def test_one_message_and_several_have_words_of_their_own():
    assert describe_outcome(Outcome.NOTICED) == "was detected too late"
    assert describe_outcome(Outcome.NOTICED, 2) == "were detected too late"


def test_each_outcome_has_its_own_plain_words():
    """Only a bad outcome has the word "noticed"."""
    words = [outcome.words for outcome in Outcome]
    assert len(set(words)) == len(Outcome)
    assert [text for text in words if "noticed" in text] == ["nobody noticed"]


def test_a_label_explains_the_constants_that_need_it():
    """NOTICED sounds good, but is bad."""
    assert Outcome.NOTICED.label == "NOTICED (detected too late)"
    assert Outcome.DETECTED.label == "DETECTED"
