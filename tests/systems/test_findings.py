"""A short form of each system's check, with real servers. It fails if a finding of docs/systems.md disappears."""

import json
import shlex
import signal
import socket
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from straybit.backends.clock import LIVE

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(400)]

ROOT = Path(__file__).parents[2]


@pytest.fixture(autouse=True)
def place(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "examples"), prepend=":")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")


def check(*words, code=1):
    ended = subprocess.run(["straybit", "check", *words], capture_output=True, text=True, check=False)
    assert ended.returncode == code, ended.stdout + ended.stderr
    return ended


def result_of(ended):
    return json.loads(Path(ended.stdout.split("Report: ")[1].strip()).with_name("result.json").read_text())


FINDINGS = {
    "etcd": (
        "etcd 3.4.",
        {"entries put/put.value": "SILENT", "proposal put/put.value": "SPREAD", "entries put/entry.index": "CRASH"},
    ),
    "nats": (
        "nats-server 2.9.",
        {"append stream message/message.data": "SILENT", "append stream message/message.data.length": "CRASH"},
    ),
    "postgres-replication": (
        "postgres 15.",
        {
            "copy_data INSERT/column.price": "SILENT",
            "copy_data INSERT/what": "SILENT",
            "copy_data RELATION/table": "DETECTED",
            "data_row IDENTIFY_SYSTEM/column.systemid": "DETECTED",
        },
    ),
    "valkey-cluster": (
        "valkey-server 9.1.",
        {
            "ping/currentEpoch": "SPREAD",
            "publish/message": "SILENT",
            "ping/signature": "DETECTED",
            "fail/configEpoch": "SPREAD",
        },
    ),
}


@pytest.mark.parametrize("system", FINDINGS)
def test_the_findings_are_still_there(system):
    version, fields = FINDINGS[system]
    ended = check(system, "--bits=1", *(f"--field={name}" for name in fields))
    result = result_of(ended)
    assert ended.stdout.startswith(version), "measure docs/systems.md again with this version"
    assert {f"{row[0]}/{row[1]}": row[2] for row in result["tables"][0]["rows"]} == fields
    assert {one["outcome"] for one in result["trials"] if one["kind"] == "control"} == {"MASKED"}
    assert "did not come" not in ended.stdout
    assert not [one for trial in result["trials"] for one in trial["receipts"] if "any" in one["link"]]


def test_a_system_of_ones_own_and_the_command_that_repeats_a_finding():
    first = check("valkey_pair:ValkeyPair", "--bits=1", "--field=arg3", "--set", "hz=20")
    (row,) = result_of(first)["tables"][0]["rows"]
    assert "instead of 19.99" in row[4]
    assert "--set=hz=20" in row[5]
    assert result_of(check(*shlex.split(row[5])[2:]))["tables"][0]["rows"][0][:3] == row[:3]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_running(number):
    with psutil.Popen(["straybit", "check", "valkey_pair:ValkeyPair"], stderr=subprocess.DEVNULL) as process:
        started = []

        def runs():
            started[:] = process.children(recursive=True)
            with suppress(psutil.Error):
                return sum("--port" in one.cmdline() or "127.0.0.1:" in "".join(one.cmdline()) for one in started) >= 2

        def ended(one):
            with suppress(psutil.NoSuchProcess):
                return one.status() == psutil.STATUS_ZOMBIE
            return True

        assert LIVE.wait_until(runs, 60)
        process.send_signal(number)
    assert LIVE.wait_until(lambda: all(map(ended, started)), 20)


def refusal(*words):
    *progress, line = check(*words, code=2).stderr.splitlines()
    assert all(one.startswith("starting") for one in progress)
    return line


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("etdc", "did you mean"),
        ("etcd --set no-such=1", "ended without a flip: flag provided but not defined: -no-such"),
        ("etcd --flips 3", "--flips is not for etcd"),
        ("s3 https://127.0.0.1:1", "TLS notices every flip"),
        ("s3 --repeat 1/none:s3/up/request/0/target/9", "not in the content of an object"),
    ],
)
def test_what_cannot_be_checked_is_refused_in_one_line(words, error):
    assert error in refusal(*words.split())


def test_s3_has_a_row_for_each_client():
    rows = result_of(check("s3", "--bits=1"))["tables"][0]["rows"]
    cells = {row[0]: row[1:3] for row in rows}
    assert [*cells] == ["default", "signed-only", "crc32", "sha256", "content-md5", "none", "multipart"]
    assert cells["default"] == ["STORED, but noticed (checksum)", "refused (checksum)"]
    assert cells["content-md5"] == ["refused (BadDigest)", "RETURNED"]
    assert cells["none"] == ["STORED", "RETURNED"]


@contextmanager
def serve(*words):
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = free.getsockname()

    def answers():
        with socket.socket() as client:
            return client.connect_ex(address) == 0

    with subprocess.Popen(["rclone", "serve", *words, "-q", f"--addr=127.0.0.1:{address[1]}", "data"]) as server:
        try:
            assert LIVE.wait_until(answers, 30)
            yield f"http://127.0.0.1:{address[1]}"
        finally:
            server.kill()


def test_a_running_endpoint_is_left_as_it_was(monkeypatch):
    Path("data/mine").mkdir(parents=True)
    Path("data/mine/t001").write_text("19.99")
    with serve("s3", "--auth-key=key,secret") as url:
        assert "STORED" in check("s3", url, "--repeat=2/multipart:s3/up/request=PUT+@/0/body/9").stdout
        assert "the bucket mine exists already" in refusal("s3", f"{url}/mine")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
        assert "refuses the keys" in refusal("s3", url)
    assert "nothing answers" in refusal("s3", url)
    with serve("http") as url:
        assert "does not answer like S3" in refusal("s3", url)
    assert sorted(map(str, Path("data").rglob("*"))) == ["data/mine", "data/mine/t001"]
    assert Path("data/mine/t001").read_text() == "19.99"
