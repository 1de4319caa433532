"""Secrets are masked in whatever is shown, and nothing else is."""

import base64
import subprocess
import time

import msgspec
import pytest

from straybit.engine.state.difference import Difference, near
from straybit.journal import records
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import describe_run
from straybit.outcome import Outcome
from straybit.quoting import gate
from straybit.report.values import readable
from straybit.report.write import write_reports
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

JWT = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
TOKEN = "k7Qx92mZp4Lw81Vt6Rb3"


@pytest.fixture(autouse=True)
def _empty_gate(monkeypatch):
    monkeypatch.delenv("PYTEST_CURRENT_TEST")  # it quotes the secrets in a test's parameters
    gate.forget()
    yield
    gate.forget()


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("redis://:other@db/0", "redis://:***@db/0"),
        ("postgres://me:p@ss@db:5432/a@b", "postgres://me:***@db:5432/a@b"),
        ("amqp://me:ab/cd@broker", "amqp://me:***@broker"),
        ("cannot open me:other@tcp(db:3306)/shop", "cannot open me:***@tcp(db:3306)/shop"),
        ('{"api_key": "a b", "price": 1}', '{"api_key": ***, "price": 1}'),
        (r'"bad body {\"password\":\"abc\", 1}"', r'"bad body {\"password\":***, 1}"'),
        ("'host=db password=abc' -v", "'host=db password=***' -v"),
        ("Server=db;Pwd=abc;", "Server=db;Pwd=***;"),
        ("password: sesame", "password: ***"),
        ("GET /a?sig=abc&page=2&key=xyz HTTP/1.1", "GET /a?sig=***&page=2&key=*** HTTP/1.1"),
        ("Cookie: theme=dark; sid=abc\r\nHost: a", "Cookie: ***\r\nHost: a"),
        ("Authorization: Bearer abc.def", "Authorization: Bearer ***"),
        ("{'Authorization': 'Token abc'}", "{'Authorization': 'Token ***'}"),
        ('Authorization: Digest user="a", response="b"', "Authorization: Digest ***"),
        (f"rejected {JWT} today", "rejected *** today"),
        ("curl -sS -u me:abc http://web", "curl -sS -u me:*** http://web"),
        ("mysqldump -h db -pabc shop", "mysqldump -h db -p*** shop"),
        ("redis-cli -a abc get x", "redis-cli -a *** get x"),
    ],
)
def test_a_secret_is_known_by_its_name_place_or_shape(text, shown):
    """A secret that nobody has seen before is masked, and masking again changes nothing."""
    assert gate.mask(text) == shown
    assert gate.mask(shown) == shown


@pytest.mark.parametrize(
    "text",
    [
        "http://127.0.0.1:8000/users/ann@example.org/orders",
        "http://{host}:{port}/users/ann@example.org",
        "http://[::1]:80/a@b http://web:80?mail=ann@example.org",
        "SELECT price FROM orders LIMIT 10",
        '{"price": "19.99", "key": "apples", "token": null, "next_token": "abc"}',
        "--- PASS: TestOrder",
        "tests/test_login.py::TestToken::test_password: unnoticed",
        "invalid token: expired; Bearer token is missing",
        "SyntaxError: Unexpected token: '}'",
        "bypass=1 max_tokens=10 PWD=/home",
        "dump --token $TOKEN --password-file secret.txt",
        "docker run -u 1000:1000 -p8080:80 mysql",
    ],
)
def test_other_text_stays(text):
    """Text that only resembles a secret is not changed."""
    assert gate.mask(text) == text


@pytest.mark.parametrize(
    ("name", "value", "secret"),
    [
        ("DB_PASSWORD", "sesame", "sesame"),
        ("URL", "redis://shop:red%20apples@db", "red apples"),
        ("API_TOKEN", "p@ss/w0rd", "p%40ss%2Fw0rd"),
        ("header.authorization", "Bearer opensesame", "opensesame"),
        ("header.authorization", f"Basic {base64.b64encode(b'me:hunter2').decode()}", "hunter2"),
        ("header.set-cookie", "session=abcdef; Path=/orders", "abcdef"),
        ("header.x-api-key", TOKEN, TOKEN[:11]),
        ("target", f"/a?key={TOKEN}", TOKEN.replace("Z", "X")),
    ],
)
def test_a_learned_secret_is_masked_anywhere(name, value, secret):
    """That includes other spellings, and a generated secret that was cut or flipped."""
    text = f"no access with {secret} to /orders"
    assert gate.mask(text) == text
    gate.learn(name, value)
    assert gate.mask(text) == "no access with *** to /orders"


def test_a_secret_that_contains_another_one_is_masked_whole():
    """Masking the shorter one first would show the rest of the longer one."""
    gate.learn_environment([("DB_PASSWORD", "hunter22"), ("API_TOKEN", "hunter22-and-more")])
    assert gate.mask("hunter22-and-more, then hunter22") == "***, then ***"


def test_a_weak_password_does_not_hide_names():
    """Defaults, short numbers and names of users or services are masked only as passwords."""
    gate.learn_public_names(["billing"])
    passwords = ["postgres", "shop", "billing", "1999", "order"]
    gate.learn_environment(("DB_PASSWORD", password) for password in passwords)
    gate.learn_environment([("DB_USER", "shop"), ("header.cookie", "currency=euro")])
    text = "billing sent 1999 euro to postgres for the shop's orders"
    assert gate.mask(text) == text
    assert gate.mask("postgres://shop:shop@postgres") == "postgres://shop:***@postgres"


def test_a_command_is_shown_without_secrets():
    """The value of an option is masked whole, and is then known elsewhere."""
    words = ["dump", "--password", "open sesame", "--token=a b", "-H", "Cookie: a=b", "shop"]
    shown = "dump --password '***' '--token=***' -H 'Cookie: ***' shop"
    assert gate.quote_command(words) == shown
    assert gate.mask(shown) == shown
    assert gate.mask("tried open sesame") == "tried ***"
    assert gate.mask_command([]) == ()
    assert gate.quote_address("me:sesame@db:5432") == "me:***@db:5432"


def test_a_command_with_control_characters_can_be_pasted():
    """The line has no control characters, and a shell reads the same words from it."""
    word = "it's\n\x1b]0;title\x07\\n"
    line = gate.quote_command(["printf", "%s", word])
    assert line.isprintable()
    assert subprocess.check_output(["bash", "-c", line], text=True) == word


def test_control_characters_are_escaped():
    """A program cannot send commands to the user's terminal."""
    assert gate.quote("a\x1b]0;title\x07\nb") == r"a\x1b]0;title\x07\nb"
    assert gate.quote_lines("a\x1b\nb") == "a\\x1b\nb"


def receipt_with(context):
    """Return the receipt of a flip that made the 1 in the context out of a 0."""
    offset = 100 + context.index(b"1")
    return Receipt(
        link="a->b",
        direction=Direction.UP,
        context=context.hex(),
        context_at=100,
        bytes=((offset, ord("0"), ord("1")),),
    )


@pytest.mark.parametrize(
    ("context", "shown"),
    [
        (b"horse-battery price=1 correct-ho", b"************* price=1 **********"),
        (b"a r1se-garden b", b"a *1********* b"),
    ],
)
def test_secrets_are_masked_in_the_context_of_a_receipt(context, shown):
    """The context may cut a secret, and the flip may be inside one."""
    gate.learn_secret("correct-horse-battery")
    gate.learn_secret("r0se-garden")
    receipt = receipt_with(context)
    assert bytes.fromhex(gate.mask_data(receipt).context) == shown
    assert bytes.fromhex(gate.mask_data(msgspec.to_builtins(receipt))["context"]) == shown


def test_no_file_of_a_run_has_a_secret(tmp_path):
    """The secret is learned after the record was made, and before it is written."""
    trial = records.Trial(
        id="1",
        outcome=Outcome.DETECTED,
        why=f"db rejected {TOKEN}",
        receipts=(receipt_with(b"price=1 " + TOKEN.encode()),),
    )
    gate.learn("API_TOKEN", TOKEN)
    with Journal(tmp_path / JOURNAL) as journal:
        journal.write(describe_run("a", id="a", command=f"a {TOKEN}", backend="sim", seed=1))
        journal.write(trial)
        journal.write(records.Detail(of="check", data={"errors": [TOKEN], "password": "abc"}))
        journal.write(records.RunEnded())
    assert write_reports(tmp_path).trials[0].why == "db rejected ***"
    for path in tmp_path.iterdir():
        text = path.read_text()
        assert TOKEN not in text
        assert TOKEN.encode().hex() not in text
        assert '"abc"' not in text


@pytest.mark.parametrize(
    "piece", ["a", "a:", "://a:", "eyJ-", 'password="', "--", "curl ", "mysql ", "cookie:", "'"]
)
def test_masking_takes_linear_time(piece):
    """A quadratic search would need minutes for these texts."""
    gate.learn_secret(TOKEN)
    began = time.process_time()
    gate.mask("key " + piece * (100_000 // len(piece)))
    assert time.process_time() - began < 10


def test_a_secret_is_masked_before_a_value_is_cut():
    """Half a secret, or one with a flipped bit, would not be recognised afterwards."""
    gate.learn_secret("correct-horse-battery-staple")
    line = "correct-horse-battery-staple costs {}"
    assert near(line.format(3), line.format(1)) == ("'*** costs 3'", "'*** costs 1'")
    gate.learn_secret("sesame")
    assert readable(b"sesame", b"sesamd", 5) == ("*****e", "*****d")
    assert str(Difference("users 1: password", "abc", "abd")) == "users 1: password has changed"
