"""The clients that `cluster.s3` returns."""

PROGRAM = """
import hashlib
from contextlib import closing

import pytest
from straybit_nodes.topology import Topology

BODY = b"the price is 19.99"
REJECTIONS = {
    "2008-plain": "",
    "2008-md5": "BadDigest",
    "today-off": "",
    "today-signed": "XAmzContentSHA256Mismatch",
    "today-crc32": "BadDigest",
    "today-sha256": "BadDigest",
    "today-default": "BadDigest",
}

@pytest.fixture
def straybit_target():
    return Topology()

def test_objects(cluster):
    with closing(cluster.s3("lb-1")) as client:
        assert client.mode.name == "today-default"
        assert client.create_bucket("shop").ok
        written = client.put("shop", "price", BODY)
        assert (written.ok, written.status, written.etag) == (True, 200, hashlib.md5(BODY).hexdigest())
        assert client.get("shop", "price").body == BODY
        assert client.delete("shop", "price").ok
        missing = client.get("shop", "price")
        assert (missing.ok, missing.status, missing.code, missing.is_lost) == (False, 404, "NoSuchKey", False)

def test_modes(cluster):
    for mode, code in REJECTIONS.items():
        with closing(cluster.s3("lb-1", mode=mode)) as client:
            assert client.create_bucket("shop").ok
            with cluster.toxic("setbyte", "client:lb-1", text="19.99"):
                reply = client.put("shop", mode, BODY)
            assert (mode, reply.ok, reply.refusal) == (mode, not code, f"http:400:{code}" if code else "")
            assert client.get("shop", mode).body != BODY
"""


def test_each_mode_sends_its_checksum_and_replies_have_their_members(play):
    """Objects are written, read and deleted,
    and a damaged upload is rejected in the modes that send a checksum.
    """
    play(PROGRAM).assert_outcomes(passed=2)
