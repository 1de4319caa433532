"""A short form of each system's check, with real servers.

It fails if a known finding disappears.
"""

import json
import shlex
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from straybit.backends.clock import LIVE
from straybit.cli import main
from straybit.engine.capture.addresses import parse_server_address

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(400)]

ROOT = Path(__file__).parents[2]


@pytest.fixture(autouse=True)
def place(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "examples"), prepend=":")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")


def check(*words, code=1):
    ended = subprocess.run(
        ["straybit", "check", *words], capture_output=True, text=True, check=False
    )
    assert ended.returncode == code, ended.stdout + ended.stderr
    return ended


def result_of(ended):
    return json.loads(
        Path(ended.stdout.split("Report: ")[1].strip()).with_name("result.json").read_text()
    )


FINDINGS = {
    "etcd": (
        "etcd 3.4.",
        {
            "entries put/put.value": "SILENT",
            "proposal put/put.value": "SPREAD",
            "entries put/entry.index": "CRASH",
        },
    ),
    "nats": (
        "nats-server 2.9.",
        {
            "append stream message/message.data": "SILENT",
            "append stream message/message.data.length": "CRASH",
        },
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
    """These fields have the known outcomes, and trials without a flip have no effect."""
    version, fields = FINDINGS[system]
    ended = check(system, "--bits=1", *(f"--field={name}" for name in fields))
    result = result_of(ended)
    assert ended.stdout.startswith(version), "measure FINDINGS again with this version"
    assert {f"{row[0]}/{row[1]}": row[2] for row in result["tables"][0]["rows"]} == fields
    assert {one["outcome"] for one in result["trials"] if one["kind"] == "control"} == {"MASKED"}
    assert "were not seen" not in ended.stdout
    assert not [
        one for trial in result["trials"] for one in trial["receipts"] if "any" in one["link"]
    ]


def test_a_system_of_ones_own_and_the_command_that_repeats_a_finding():
    """A user's own system can be checked with a setting,
    and the command in its report repeats the finding.
    """
    first = check("valkey_pair:ValkeyPair", "--bits=1", "--field=arg3", "--set", "hz=20")
    (row,) = result_of(first)["tables"][0]["rows"]
    assert "instead of 19.99" in row[4]
    assert "--set=hz=20" in row[5]
    assert result_of(check(*shlex.split(row[5])[2:]))["tables"][0]["rows"][0][:3] == row[:3]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_running(number):
    """Every process of a check ends if the check is interrupted or killed."""
    with psutil.Popen(
        ["straybit", "check", "valkey_pair:ValkeyPair"], stderr=subprocess.DEVNULL
    ) as process:
        started = []

        def runs():
            started[:] = process.children(recursive=True)
            with suppress(psutil.Error):
                return (
                    sum(
                        "--port" in one.cmdline() or "127.0.0.1:" in "".join(one.cmdline())
                        for one in started
                    )
                    >= 2
                )

        def ended(one):
            with suppress(psutil.NoSuchProcess):
                return one.status() == psutil.STATUS_ZOMBIE
            return True

        assert LIVE.wait_until(runs, 60)
        process.send_signal(number)
    assert LIVE.wait_until(lambda: all(map(ended, started)), 20)


def test_a_server_that_does_not_start_is_reported_in_one_line():
    """The line quotes the server's own error."""
    progress, line = check("etcd", "--set", "no-such=1", code=2).stderr.splitlines()
    assert progress.startswith("starting")
    assert "exited without a flip: flag provided but not defined: -no-such" in line


@pytest.fixture
def check_here(monkeypatch, capsys):
    """Run `straybit check` in this process, which has imported everything,
    and return what it printed.
    """

    def run(*words, code=1):
        monkeypatch.setattr(sys, "argv", ["straybit", "check", *words])
        with pytest.raises(SystemExit) as ended:
            main()
        said = capsys.readouterr()
        assert ended.value.code == code, said.out + said.err
        return subprocess.CompletedProcess(words, code, *said)

    return run


@pytest.fixture
def refusal(check_here):
    """Return the only line that a refused check prints on standard error."""

    def run(*words):
        (line,) = check_here(*words, code=2).stderr.splitlines()
        return line

    return run


@pytest.fixture
def address():
    """A reserved address. It refuses connections unless a server binds it with SO_REUSEADDR."""
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        yield "{}:{}".format(*reserved.getsockname())


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("etdc", "did you mean"),
        ("etcd --flips 3", "--flips is not for etcd"),
        ("s3 https://{address}", "TLS notices every flip"),
        ("s3 --repeat 1/none:s3/up/request/0/target/9", "not in the content of an object"),
    ],
)
def test_what_cannot_be_checked_is_refused_in_one_line(refusal, address, words, error):
    """An unknown system, a foreign option,
    TLS and a flip outside of an object are refused with the reason.
    """
    assert error in refusal(*words.format(address=address).split())


def test_s3_has_a_row_for_each_client():
    """The table shows which kinds of clients get damage stored or returned by rclone."""
    rows = result_of(check("s3", "--bits=1"))["tables"][0]["rows"]
    cells = {row[0]: row[1:3] for row in rows}
    assert [*cells] == [
        "default",
        "signed-only",
        "crc32",
        "sha256",
        "content-md5",
        "none",
        "multipart",
    ]
    assert cells["default"] == ["STORED, detected too late (checksum)", "refused (checksum)"]
    assert cells["content-md5"] == ["refused (BadDigest)", "RETURNED"]
    assert cells["none"] == ["STORED", "RETURNED"]


@contextmanager
def serve(address, *words):
    def answers():
        with socket.socket() as client:
            return client.connect_ex(parse_server_address(address)) == 0

    with subprocess.Popen(["rclone", "serve", *words, "-q", f"--addr={address}", "data"]) as server:
        try:
            assert LIVE.wait_until(answers, 30)
            yield
        finally:
            server.kill()


def test_a_running_endpoint_is_left_as_it_was(check_here, refusal, address, monkeypatch):
    """Neither a check nor a refusal changes the buckets and objects
    that an endpoint already has.
    """
    Path("data/mine").mkdir(parents=True)
    Path("data/mine/t001").write_text("19.99")
    url = f"http://{address}"
    with serve(address, "s3", "--auth-key=key,secret"):
        assert (
            "STORED"
            in check_here("s3", url, "--repeat=2/multipart:s3/up/request=PUT+@/0/body/9").stdout
        )
        assert "the bucket mine exists already" in refusal("s3", f"{url}/mine")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
        assert "refuses the keys" in refusal("s3", url)
    assert "nothing answers" in refusal("s3", url)
    with serve(address, "http"):
        assert "does not answer like S3" in refusal("s3", url)
    assert sorted(map(str, Path("data").rglob("*"))) == ["data/mine", "data/mine/t001"]
    assert Path("data/mine/t001").read_text() == "19.99"
