"""Damaged journals and failing outputs:
one line says what is wrong, and the exit code is never a wrong verdict.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import google_crc32c
import pytest
from click.testing import CliRunner
from report_samples import write_sample

from straybit.cli.report import command

REPORT = [str(Path(sys.executable).with_name("straybit")), "report"]


@pytest.fixture
def journal(tmp_path):
    """The journal of a run that passed."""
    return write_sample(tmp_path, "july-2008-2008") / "journal.ndjson"


def report(journal, **options):
    """Run `straybit report`."""
    options = {"capture_output": True, "text": True, "timeout": 60} | options
    return subprocess.run([*REPORT, str(journal.parent)], check=False, **options)


@pytest.mark.slow
def test_a_truncated_journal_gives_no_verdict(journal):
    """The report shows the intact records and names the damaged line."""
    journal.write_bytes(journal.read_bytes()[:-100])
    done = CliRunner().invoke(command, [str(journal.parent)])
    assert done.exit_code == 2
    assert (
        "NO VERDICT  july-2008, the defences of 2008\n"
        "  No verdict: journal.ndjson is damaged, line 5"
    ) in done.stdout


@pytest.mark.slow
def test_a_journal_of_another_schema_is_not_guessed_at(journal):
    """Only the version of straybit that wrote the journal can read it."""
    first, *rest = journal.read_bytes().splitlines(keepends=True)
    old = json.dumps({**json.loads(first), "schema": 0}, separators=(",", ":")).encode()
    body = old[: old.rindex(b',"crc"')]
    journal.write_bytes(
        body + b',"crc":"%08x"}\n' % google_crc32c.value(body + b"}") + b"".join(rest)
    )
    done = CliRunner().invoke(command, [str(journal.parent)])
    assert done.exit_code == 2
    assert (
        "schema 0, and this straybit reads 1; read it with the straybit that wrote it"
        in done.stdout
    )


@pytest.mark.slow
def test_a_folder_that_cannot_be_written_is_named(journal):
    """The message also says what to do."""
    (journal.parent / "report.html").mkdir()
    done = report(journal)
    assert done.returncode == 2
    assert (
        done.stderr
        == f"Error: {journal.parent} cannot be written: Is a directory; copy it to another place\n"
    )


@pytest.mark.slow
def test_a_closed_pipe_does_not_change_the_verdict(journal):
    """`straybit report DIR | head -1` in a script with pipefail."""
    reader, writer = os.pipe()
    os.close(reader)
    done = report(journal, capture_output=False, stdout=writer, stderr=subprocess.PIPE)
    os.close(writer)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.slow
def test_without_any_output_there_is_still_a_verdict(journal):
    """This happens in a service that was started with closed streams."""
    done = subprocess.run(
        ["sh", "-c", '"$@" >&- 2>&- <&-', "sh", *REPORT, str(journal.parent)],
        check=False,
        timeout=60,
    )
    assert done.returncode == 0


@pytest.mark.slow
@pytest.mark.linux("/dev/full")
def test_a_full_disk_is_said(journal):
    """The command prints one line, and reports no verdict if the report cannot be read."""
    with Path("/dev/full").open("w") as full:
        done = report(journal, capture_output=False, stdout=full, stderr=subprocess.PIPE)
    assert done.returncode == 2
    assert done.stderr.startswith("straybit: the disk is full, so ")
    assert done.stderr.count("\n") == 1
