"""The wire `smtp`, and the mails that it shows to be accepted."""

from base64 import b64encode

import pytest
from captures import capture_of
from mails import ENVELOPE, HELLO, OK, PLAIN, multipart_mail, sending
from talks import sides

from straybit.engine.capture.calls import pair_messages
from straybit.engine.capture.unread import unread_in
from straybit.engine.state.readers.accepted import AcceptedEffects
from straybit.engine.state.rows import RowChange
from straybit.quoting import gate
from straybit.testing import check_wire
from straybit_faults.values import ranked_flips
from straybit_faults.values.places import find_equal
from straybit_faults.wires.smtp import WIRE

CELLS = {
    "from": "shop@a.test",
    "to": "buyer@b.test",
    "subject": "invoice 7",
    "text": "Please pay 19.99",
}
CHUNKS = (b">BDAT 9\r\n" + PLAIN[:9], OK, b">BDAT 29 LAST\r\n" + PLAIN[9:], OK)


def accepted(*talk):
    return [row.after for row in AcceptedEffects().accepted_rows(capture_of(*talk).messages)]


def test_only_the_mail_itself_is_a_write():
    """Its reply has its name."""
    calls = pair_messages(capture_of(*HELLO, *sending(), b">QUIT\r\n", b"<221\r\n").messages)
    (write,) = [call for call in calls if call.operation.kind.may_write]
    assert write.head.identity == write.replies[0].identity == "MESSAGE"


def test_any_cut_gives_the_same_messages():
    """Damaged messages do not crash the parser either."""
    check_wire(WIRE, *sides(*HELLO, *sending(PLAIN + b"\r\n..\r\nQUIT"), *ENVELOPE, *CHUNKS))


@pytest.mark.parametrize(("opening", "wire"), [(b"EHLO web", "smtp"), (b"USER web", "turns")])
def test_the_client_decides_if_the_greeting_names_no_protocol(opening, wire):
    """FTP has the same greeting."""
    capture = capture_of(b"<220 rea", b"<dy\r\n", b">%s\r\n" % opening, OK)
    assert [message.wire for message in capture.messages] == [wire] * 3


@pytest.mark.parametrize("encoding", ["8bit", "quoted-printable", "base64"])
def test_a_price_is_found_in_every_part(encoding):
    """In quoted-printable, a line ends within this price."""
    talk = (*HELLO, *sending(multipart_mail(encoding)))
    mail = capture_of(*talk).messages[-2]
    places = [match.leaf for match in find_equal(mail.data, mail.leaves, "19.99")]
    assert [leaf.path for leaf in places] == ["subject", "text", "html/p", "attachment/price"]
    assert all(ranked_flips(mail, leaf) for leaf in places)
    decoded = {"subject": "Käse for 19.99", "text": "Käse " * 7 + "for 19.99 only"}
    assert accepted(*talk) == [CELLS | decoded]


def test_each_accepted_mail_is_a_row():
    """Its messages may come in several captures, and between those of other connections."""
    talks = [capture_of(*HELLO, *sending(), link="web:mail..25", connection=n) for n in range(2)]
    effects = AcceptedEffects()
    captures = zip(*(talk.messages for talk in talks), strict=True)
    rows = [row for messages in captures for row in effects.accepted_rows(messages)]
    assert rows == [RowChange("mail", "mail", "", None, CELLS)] * 2


def test_a_refused_or_unanswered_mail_is_no_row():
    """The next mail on the connection is not affected."""
    refused_data = (*ENVELOPE, b">DATA\r\n", b"<554 no\r\n", b">RSET\r\n", OK)
    refused_mail = sending(b"other", b"<451 later\r\n")
    assert accepted(*HELLO, *refused_data, *refused_mail, *sending(), *sending()[:-1]) == [CELLS]


def test_a_refused_recipient_gets_no_mail():
    """The commands are pipelined, and the mail comes in chunks."""
    commands = (ENVELOPE[0], b">RCPT TO:<nobody@b.test>\r\n", ENVELOPE[2])
    assert accepted(*HELLO, *commands, OK, b"<550 no\r\n", OK, *CHUNKS) == [CELLS]


@pytest.mark.parametrize("cut", range(1, 7))
def test_the_end_of_a_long_mail_is_found_wherever_it_is_cut(cut):
    """The report says that not all of the mail was read."""
    *commands, mail, reply = sending(PLAIN + b"\r\n..more words" * 5_000)
    talk = (*HELLO, *commands, mail[:-cut], b">" + mail[-cut:], reply, *sending())
    assert [cells["subject"] for cells in accepted(*talk)] == ["invoice 7"] * 2
    assert "first 64 KiB" in str(*unread_in([capture_of(*talk)]))


def test_mail_after_starttls_is_reported_as_unread():
    """The advice names the setting."""
    capture = capture_of(*HELLO, b">STARTTLS\r\n", b"<220 go\r\n", b">\x17\3\3\0\2ab")
    assert "without STARTTLS" in str(*unread_in([capture]))


def test_passwords_are_masked():
    """The user's name is not, since it is often the sender's address."""
    plain = b">AUTH PLAIN %s\r\n" % b64encode(b"\0postmaster\0mail-sesame-1")
    steps = [b">%s\r\n" % b64encode(text) for text in (b"postmaster", b"mail-sesame-2")]
    capture = capture_of(*HELLO, plain, b">AUTH LOGIN\r\n", *steps)
    assert {message.identity for message in capture.messages[3:]} == {"AUTH"}
    quoted = gate.quote("postmaster had mail-sesame-1 and mail-sesame-2")
    assert "sesame" not in quoted
    assert "postmaster" in quoted
