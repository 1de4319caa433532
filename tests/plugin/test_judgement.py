"""The verdict belongs to the product:
each style of test gives the same one, with a checksum and without.
"""

import json
from textwrap import dedent, indent

import pytest

PRODUCT = '''
"""Parcels in Redis. Those whose name begins with `sealed` are stored with a checksum."""
import json, os, zlib
import click, flask, redis

PARCEL = {"weight": 1250}

class Torn(Exception):
    """The seal is broken."""

class TooHeavy(Exception):
    """A rule of the business. It believes the weight."""

def connect():
    no_handshake = {"protocol": 2, "driver_info": None}  # it would take longer than the rest of a test
    return redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1, decode_responses=True, **no_handshake)

def store(name):
    text = json.dumps(PARCEL)
    with connect() as db:
        db.set(name, f"{zlib.crc32(text.encode()):08x}{text}" if name.startswith("sealed") else text)

def fetch(name):
    with connect() as db:
        text = db.get(name)
    if name.startswith("sealed"):
        seal, text = text[:8], text[8:]
        if seal != f"{zlib.crc32(text.encode()):08x}":
            raise Torn(name)
    return json.loads(text)

def send(name):
    parcel = fetch(name)
    if parcel["weight"] != 1250:
        raise TooHeavy(parcel)
    return "on its way"

@click.command()
@click.argument("name")
def track(name):
    click.echo(fetch(name)["weight"])

web = flask.Flask("parcels")

@web.get("/<name>")
def show(name):
    return fetch(name)

@web.errorhandler(Torn)
def refuse(error):
    return {"error": "torn"}, 502
'''

STYLES = {
    "exact": "assert fetch(name) == PARCEL",
    "weak": "assert fetch(name)",
    "polls": """
        until = time.monotonic() + 0.1
        while fetch(name) != PARCEL:
            assert time.monotonic() < until
            time.sleep(0.02)
    """,
    "schema": "jsonschema.validate(fetch(name), {'const': PARCEL})",
    "command": "assert CliRunner().invoke(track, [name]).exit_code == 0",
    "client": "assert web.test_client().get(f'/{name}').status_code == 200",
    "rule": "assert send(name)",
    "subtests": """
        found = fetch(name)
        for part in PARCEL:
            with subtests.test(part):
                assert found[part] == PARCEL[part]
    """,
}

TEST = """
@pytest.mark.parametrize("name", ["sealed-{style}", "open-{style}"])
def test_{style}(name, subtests):
    store(name)
{code}
"""


@pytest.fixture
def weights(pytester, run_pytest, server):
    """Check a project with these modules,
    and return the verdict on the weight in each kind of message.
    """

    def check(**modules):
        pytester.makepyfile(**modules)
        run_pytest("--straybit-check", "--straybit-time=110s", REDIS_URL=server.connection_url)
        run = json.loads((pytester.path / "straybit-out" / "check" / "result.json").read_text())
        rows = next(table for table in run["tables"] if table["name"] == "values")["rows"]
        return {row[0]: row[2] for row in rows if row[1] == "weight"}

    return check


def test_each_style_of_test_gives_the_same_verdict(weights):
    """The verdict does not depend on how a test catches a checksum error
    or compares an unprotected value.
    """
    head = (
        "import time\nimport jsonschema, pytest\nfrom click.testing import CliRunner\n"
        "from parcels import *\n"
    )
    tests = "".join(
        TEST.format(style=style, code=indent(dedent(code), "    "))
        for style, code in STYLES.items()
    )
    data = weights(parcels=PRODUCT, test_parcels=head + tests)
    messages = [
        f"{way}-{style}{end}"
        for style in STYLES
        for way, end in (("SET {}", ""), ("GET {}", " (reply)"))
    ]
    assert {key for key, verdict in data.items() if verdict == "protected"} == {
        message.format("sealed") for message in messages
    }
    assert all(message.format("open") in data for message in messages)
    assert data["GET open-exact (reply)"] == data["GET open-weak (reply)"] == "through"


HARDER = """
import hashlib, json, os, subprocess, zlib
import redis

TEXT = '{"weight": 1250}'
VERIFY = "return redis.sha1hex(ARGV[2]) == ARGV[1] and redis.status_reply('OK') or redis.error_reply('NO')"
RULE = "return cjson.decode(ARGV[2]).weight == 1250 and redis.status_reply('OK') or redis.error_reply('NO')"
db = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1, decode_responses=True)

def sha(text):
    return hashlib.sha1(text.encode()).hexdigest()

def store(name):
    db.set(name, f"{sha(TEXT)} {TEXT}")

def read(name):
    return (db.get(name) or " ").split(" ", 1)

def fetch(name):
    seal, text = read(name)
    if seal != sha(text):
        raise LookupError(name)
    return text

def cached(name):
    seal, text = read(name)
    return text if seal == sha(text) else TEXT

def copy(name):
    _, text = read(name)
    db.eval(VERIFY, 0, sha(text), text)
    return text

def post():
    db.eval_ro(RULE, 0, sha(TEXT), TEXT)

def shard(name):
    return {zlib.crc32(TEXT.encode()): "east"}[zlib.crc32(read(name)[1].encode())]

def twice(name):
    if read(name) != read(name):
        raise LookupError(name)

def elsewhere(name):
    seal, text = read(name)
    subprocess.run(f"sha1sum | grep -q ^{seal}", shell=True, input=text.encode(), check=True)

class Signer:
    algorithm = hashlib.sha1

    def verify(self, name):
        seal, text = read(name)
        if seal != self.algorithm(text.encode()).hexdigest():
            raise LookupError(name)
"""

HARDER_TESTS = """
import hashlib, pytest
from harder import *

def digest(text):
    return hashlib.sha1(text.encode()).hexdigest()

@pytest.fixture(autouse=True)
def name(request):
    store(name := request.node.name.removeprefix("test_"))
    return name

def test_asserts(name):
    seal, text = read(name)
    assert hashlib.sha1(text.encode()).hexdigest() == seal

def test_helper(name):
    seal, text = read(name)
    assert digest(text) == seal

def test_cached(name): assert cached(name)
def test_copy(name): assert copy(name) == TEXT
def test_rule(): post()
def test_shard(name): shard(name)
def test_twice(name): twice(name)
def test_elsewhere(name): elsewhere(name)
def test_attribute(name): Signer().verify(name)
def test_writes(): store("shared")
def test_reads(): store("shared"), fetch("shared")
def test_unread(name): store(name)
def test_ignored(name): store(name), read(name)
"""


def test_a_checksum_protects_a_value_only_if_the_product_compares_it(weights):
    """A checksum travels with the weight in all of these cases.

    Checks that straybit can't see are unclear.
    """
    found = weights(harder=HARDER, test_harder=HARDER_TESTS)
    assert {
        name.partition(" ")[0] if "EVAL" in name else name: one for name, one in found.items()
    } == {
        "GET asserts (reply)": "through",  # only the test compares it
        "GET helper (reply)": "through",
        "GET cached (reply)": "protected",  # the product silently discards what is damaged
        "GET copy (reply)": "through",  # the product computes a new checksum of the damage
        "EVAL": "protected",  # the server verifies it
        "EVAL_RO": "unclear",  # the server refuses other weights, whatever the checksum
        "GET shard (reply)": "unclear",
        "GET twice (reply)": "unclear",
        "GET elsewhere (reply)": "unclear",
        "GET attribute (reply)": "protected",
        "SET shared": "protected",  # although one test never reads it
        "GET shared (reply)": "protected",
        "SET unread": "unclear",
        "SET ignored": "through",
        "GET ignored (reply)": "through",
    }


def test_a_test_that_polls_for_ever_has_received_the_wrong_value(weights):
    """A test that polls for ever is interrupted rather than killed,
    so the wrong value it received is known.
    """
    test = """
        import contextlib, time
        from harder import *

        def test_waits():
            db.set("-", TEXT)  # a key without a plausible flip
            while True:
                with contextlib.suppress(redis.ConnectionError):
                    if db.get("-") == TEXT:
                        break
                time.sleep(0.02)
    """
    assert weights(harder=HARDER, test_waits=test) == {
        "SET -": "through",
        "GET - (reply)": "through",
    }
