"""Conversations in SMTP, in the form of `talks.heard`."""

from email import policy
from email.message import EmailMessage

OK = b"<250 ok\r\n"
HELLO = (b"<220 mail ESMTP\r\n", b">ehlo web\r\n", b"<250-mail\r\n250 PIPELINING\r\n")
ENVELOPE = (b">mail FROM:<shop@a.test> size=9\r\n", OK, b">rcpt TO:<buyer@b.test>\r\n", OK)
PLAIN = b"Subject: invoice 7\r\n\r\nPlease pay 19.99"


def sending(content: bytes = PLAIN, reply: bytes = OK) -> tuple[bytes, ...]:
    """Return the commands and replies for one mail."""
    return (*ENVELOPE, b">data\r\n", b"<354 go on\r\n", b">" + content + b"\r\n.\r\n", reply)


def multipart_mail(encoding: str) -> bytes:
    """Return a mail with the price in its subject, its text, its HTML and an attachment."""
    mail = EmailMessage(policy.SMTP)
    mail["Subject"] = "Käse for 19.99"
    mail.set_content("Käse " * 7 + "for 19.99 only", cte=encoding)
    mail.add_alternative("<p>19.99</p>", subtype="html", cte=encoding)
    mail.add_attachment(b'{"price": 19.99}', maintype="application", subtype="json")
    return mail.as_bytes()
