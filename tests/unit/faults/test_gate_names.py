"""The gate's answer to a DNS query."""

from straybit_faults.gate.names import read_question

QUESTION = b"\x04Mail\x07example\x00\x00\x01\x00\x01"
QUERY = b"\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x01" + QUESTION + b"an EDNS record"


def test_the_reply_denies_the_name():
    """It has the id and the question, and no other record."""
    question = read_question(QUERY)
    assert (question.name, question.is_reverse) == ("mail.example", False)
    assert question.denial == b"\x12\x34\x81\x83\x00\x01\x00\x00\x00\x00\x00\x00" + QUESTION


def test_a_query_that_is_cut_short_gets_none():
    """That holds for any length."""
    assert {read_question(QUERY[:length]) for length in range(12 + len(QUESTION))} == {None}
