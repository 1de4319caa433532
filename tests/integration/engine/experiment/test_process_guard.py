"""The user's command does not outlive straybit."""

import os
import select
import signal
import subprocess
import sys

import pytest

from straybit.engine.experiment.process_guard import guarded_process

RUNNER = """
import sys
from straybit.engine.experiment.command import CommandRunner
CommandRunner([sys.executable, "-c", *sys.argv[1:]]).call(60, lambda: None)
"""

COMMAND = """
import subprocess, sys
pipe = open(sys.argv[1], "wb", buffering=0)
child = subprocess.Popen(["sleep", "60"], stdout=pipe, start_new_session=True)
pipe.write(b"started")
child.wait()
"""


@pytest.mark.parametrize("signal_number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_a_command_and_its_children_exit_with_straybit(tmp_path, signal_number):
    """Both hold a pipe open, so its end shows that they are gone."""
    path = tmp_path / "pipe"
    os.mkfifo(path)
    with (
        subprocess.Popen([sys.executable, "-c", RUNNER, COMMAND, path]) as straybit,
        path.open("rb", buffering=0) as pipe,
    ):
        assert pipe.read(7) == b"started"
        straybit.send_signal(signal_number)
        readable, _, _ = select.select([pipe], [], [], 30)
        assert readable
        assert pipe.read(1) == b""


def test_an_interrupted_wait_does_not_block_the_clean_up():
    """Ctrl-C may come just after Popen has taken its lock, which is then never released."""
    with guarded_process(["sleep", "60"], os.environ, stdout=None, stderr=None) as process:
        process._waitpid_lock.acquire()
    assert process.returncode == -signal.SIGKILL
