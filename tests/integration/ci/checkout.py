"""A repository with only the files of CI, and stand-ins for the programs that its stages call."""

import os
import re
import shutil
import subprocess
import sys

from stage_checkout import RESULTS
from stage_results import parse_results
from stages import ROOT, find_stores

STAND_INS = (".ci/engine", ".ci/packages", ".venv/bin/make", ".venv/bin/python", "cache/uv/bin/uv")
STAND_IN = f"""\
#!/bin/sh
call="${{0##*/}} $*"
case $call in
    "make -s --eval"*) echo {sys.executable} ;;
    *"$FAILING"*) exit 1 ;;
    *) echo "called: $call"; eval "$HOOK" ;;
esac
"""
COPIED = (".ci/run", ".ci/*.sh", ".gitignore", ".gitattributes", "tests/support/stage*.py")
SHORT_TABLE = """\
affected_by_anything = ["first"]
stores = { kinds = [], sources = [], shared_with = {} }
stages = { setup = {}, first = {}, second = {}, third = {} }
measurements = {}
affects = {}
"""


class Checkout:
    def __init__(self, folder):
        self.folder = folder
        self.file = folder / RESULTS

    @classmethod
    def create(cls, folder, table=None):
        """Without a table, it has today's stages."""
        checkout = cls(folder)
        for pattern in COPIED:
            for file in ROOT.glob(pattern):
                shutil.copymode(file, checkout.write(file.relative_to(ROOT), file.read_text()))
        checkout.write("tests/stages.toml", table or (ROOT / "tests/stages.toml").read_text())
        for store in () if table else find_stores(ROOT):
            checkout.write(f"tests/stores/{store}/test_live.py")
        checkout.install()
        checkout.git("init", "--initial-branch=main")
        checkout.commit()
        return checkout

    def install(self):
        for name in STAND_INS:
            self.write(name, STAND_IN).chmod(0o755)

    def clone(self, folder, *options):
        self.git("clone", *options, self.folder.as_uri(), folder)
        clone = Checkout(folder)
        clone.install()
        return clone

    def write(self, name, text="changed"):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def git(self, *words):
        env = {"PATH": os.environ["PATH"], "HOME": str(self.folder)}
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words]
        return subprocess.check_output(command, cwd=self.folder, env=env, text=True).strip()

    def commit(self):
        """Commit all files, and return the commit as a result names it."""
        self.git("add", "--all")
        self.git("commit", "--message=change")
        return self.git("rev-parse", "--short=12", "HEAD")

    def results(self):
        return parse_results(self.file.read_text())

    def stages_in_file(self):
        """Return the first word of each line, with repeats."""
        return re.findall(r"^[^#\s]+", self.file.read_text(), re.MULTILINE)

    def run(self, *words, failing="nothing", hook=""):
        """Run .ci/run. A call that contains `failing` fails. Any other runs the script `hook`."""
        env = {
            "PATH": f"{self.folder / '.venv/bin'}:{os.defpath}",
            "HOME": str(self.folder),
            "STRAYBIT_CACHE": str(self.folder / "cache"),
            "FAILING": failing,
            "HOOK": hook,
        }
        return subprocess.run(
            [self.folder / ".ci/run", *words],
            env=env,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            check=False,
        )


def during(stage, script):
    """Return a hook that runs a script in a stage of tests."""
    return f'case $call in *" stage-{stage} "*) {script} ;; esac\n'


def stages_that(verdict, result):
    """Return the stages with this verdict in the summary."""
    summary = result.stdout.partition("== done")[2]
    return re.findall(rf"^{verdict} +(\S+)", summary, re.MULTILINE)


def started(result):
    """Return the output of each stage that ran, by its name."""
    parts = re.split(r"^== (\S+) .*", result.stdout.partition("== done")[0], flags=re.MULTILINE)
    return dict(zip(parts[1::2], parts[2::2], strict=True))
