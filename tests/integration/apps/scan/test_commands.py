"""psql, curl, rsync and git clone against real servers,
with one flipped bit in the server's answer.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from itertools import islice
from pathlib import Path

import msgspec
import pytest
import servers

from straybit.apps.scan.flip_judge import FlipJudge
from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.planner import draw
from straybit.apps.scan.report.notes import notes
from straybit.apps.scan.session import CheckSession
from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.experiment.command import GRACE_S, PATIENCE_S, CommandRunner
from straybit_faults.wire import Direction

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(900)]

FLIPS = int(os.environ.get("STRAYBIT_FLIPS", "10"))
STOPS_EARLY = "STRAYBIT_FLIPS" not in os.environ
"""Whether flipping ends as soon as a test has its answer.

A measurement needs all flips.
"""
WRONG = (FlipResult.RETURNED, FlipResult.STORED)
CLOSE_NOTIFY_BYTES = 24
"""The size of a server's last record in TLS 1.3.

It may arrive before psql closes, but psql never reads it.
"""
TEXT = "".join(f"{number} bottles of beer on the wall\n" for number in range(99, 0, -1))


TABLE = """
CREATE TABLE account AS
SELECT id, 'owner ' || id AS owner, id * 19.99 AS balance FROM generate_series(1, 20) id
"""


class Answers(CheckSession):
    """Flips only what the server sends, and accepts each effect without confirming it."""

    def targets(self) -> tuple[Candidate, ...]:
        return tuple(
            target for target in super().targets() if target.sent.direction is Direction.DOWN
        )

    def __init__(self, links, runner, **options):
        super().__init__(links, runner, **options)
        self.judge = FlipJudge(self.driver, confirms=False)


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Callable[..., Answers]]:
    """Prepares the check of a command that talks to a server."""
    with closing(ProxyProcess()) as proxy:

        def _start(
            server: servers.Address, command: Sequence[str], *, control: bool = False
        ) -> Answers:
            links = ProxyLinks(proxy.address)
            folder = tmp_path / "out"
            filled = servers.named(command, links.through(*server), folder)
            patience_s = PATIENCE_S if control else 0  # after a flip, rsync may hang for ever
            runner = CommandRunner(
                filled,
                folder=folder,
                patience_s=patience_s,
                grace_s=0.5 if STOPS_EARLY else GRACE_S,
            )
            session = Answers(links, runner, seed=1, control=control)
            session.record([Path(command[0]).name])
            assert not session.skipped
            return session

        yield _start


@pytest.fixture
def wrong(capsys: pytest.CaptureFixture[str]) -> Callable[..., list[str]]:
    """Flips bits, prints how often the command ended in which way,
    and returns what was wrong with exit code 0.
    """

    def _wrong(session: Answers, *, one_is_enough: bool = False) -> list[str]:
        for shot in islice(draw(session.targets(), 1), FLIPS):
            session.repetitions.append(session.repeat(shot))
            if one_is_enough and STOPS_EARLY and session.repetitions[-1].ending in WRONG:
                break
        assert not session.skipped
        counts = Counter(one.ending for one in session.repetitions)
        assert counts.total() > counts[FlipResult.INVALID]
        (name,) = session.recordings
        silent = [one for one in session.repetitions if one.ending in WRONG]
        found = [
            one.differences[0] if one.differences else one.evidence.failure.what for one in silent
        ]
        with capsys.disabled():
            print(
                f"\n{name}: {', '.join(f'{count} {ending}' for ending, count in counts.most_common())}"
            )
            for words, count in Counter(found).most_common(5):
                print(f"  {count} x {words}")
        return found

    return _wrong


@pytest.fixture
def files(tmp_path: Path) -> Path:
    """A repository with one file, two branches and a tag."""
    folder = tmp_path / "files"
    folder.mkdir()
    (folder / "song.txt").write_text(TEXT)
    identity = ("-c", "user.name=a", "-c", "user.email=a@b")
    for words in ("init -qb main", "add .", "commit -qm one", "branch other", "tag v1"):
        subprocess.run(
            [servers.program("git", "git"), "-C", folder, *identity, *words.split()], check=True
        )
    return folder


def test_psql_prints_a_wrong_table(start, wrong):
    """psql prints a wrong table, because PostgreSQL's protocol has no checksum."""
    psql = [
        servers.program("psql", "postgresql"),
        "-h",
        "{host}",
        "-p",
        "{port}",
        "-U",
        "tester",
        "postgres",
        "-c",
    ]
    with servers.postgres() as server:
        subprocess.run([*servers.named(psql, server), TABLE], check=True, capture_output=True)
        session = start(server, [*psql, "TABLE account"])
        assert "column.balance" in {
            field.name for target in session.targets() for field in target.sent.fields
        }
        assert any("printed" in words for words in wrong(session, one_is_enough=True))


def test_tls_notices_flips_also_when_psql_then_goes_on_without_it(start, wrong):
    """By default, psql prefers TLS; a flip in the handshake makes it connect again in the clear."""
    psql = [
        servers.program("psql", "postgresql"),
        "-h",
        "{host}",
        "-p",
        "{port}",
        "-U",
        "tester",
        "postgres",
        "-c",
    ]
    with servers.postgres(tls=True) as server:
        session = start(server, [*psql, "SELECT 1"])
        assert wrong(session) == []
    assert any("TLS" in note for note in notes(session.result()))
    unread = {
        target.key for target in session.targets() if len(target.sent.data) == CLOSE_NOTIFY_BYTES
    }
    endings = {one.ending for one in session.repetitions if one.planned.message_key not in unread}
    assert endings <= {FlipResult.NOTICED, FlipResult.HUNG, FlipResult.INVALID}
    assert any(
        one.evidence.by_check and one.evidence.failure is None for one in session.repetitions
    )


def test_a_control_has_no_effect(start, files, tmp_path):
    """Neither times in files nor the order of messages are mistaken for damage."""
    git = [
        servers.program("git", "git"),
        "clone",
        "-q",
        "git://{host}:{port}/files/.git",
        "{dir}/clone",
    ]
    rsync = [servers.program("rsync", "rsync"), "-a", "rsync://{host}:{port}/files/", "{dir}/"]
    with servers.git(files.parent) as one, servers.rsync(files, tmp_path) as other:
        for server, words in ((one, git), (other, rsync)):
            session = start(server, words, control=True)
            session.run(FLIPS // 4)
            quiet = {FlipResult.PASSED, FlipResult.INVALID}
            assert [one.evidence for one in session.repetitions if one.ending not in quiet] == []


def test_curl_saves_a_wrong_file(start, wrong, files):
    """curl saves a wrong file, since neither it nor HTTP checks the content."""
    url = "http://{host}:{port}/song.txt"
    with servers.http(files) as server:
        session = start(
            server, [servers.program("curl", "curl"), "-sSf", "-o", "{dir}/song.txt", url]
        )
        found = wrong(session, one_is_enough=True)
    assert any("song.txt:" in words for words in found)


def test_rsync_never_copies_wrong_content(start, wrong, files, tmp_path):
    """It compares a digest of each file; names, modes and times have none."""
    with servers.rsync(files, tmp_path) as server:
        rsync = [
            servers.program("rsync", "rsync"),
            "-a",
            "--exclude=.git",
            "rsync://{host}:{port}/files/",
            "{dir}/",
        ]
        assert not [
            words for words in wrong(start(server, rsync)) if re.match(r"song\.txt:\d", words)
        ]


def test_git_clone_never_delivers_wrong_content_but_wrong_branches(start, wrong, files):
    """Objects are named by their digest; the names of branches are only text."""
    with servers.git(files.parent) as server:
        url = "git://{host}:{port}/files/.git"
        session = start(server, [servers.program("git", "git"), "clone", "-q", url, "{dir}/clone"])
        target = next(
            target for target in session.targets() if b"refs/heads/other" in target.sent.data
        )
        bit = 8 * target.sent.data.index(b"other")
        shot = next(draw([target], 0))
        renamed = session.repeat(msgspec.structs.replace(shot, bit=bit))
        assert renamed.ending is FlipResult.STORED
        assert any("refs/remotes/origin/nther" in words for words in renamed.differences)
        assert not [words for words in wrong(session) if words.startswith("clone/song.txt:")]
