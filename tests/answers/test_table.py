"""One small shop, judged by every command that needs no containers.

The shop in `shop/` sends the price 19.99 to a store, and reads it back. `shop/guards.py` has seven
ways to treat a price that arrives damaged. The table holds what each command says about them
today, whether that is right or not, so that a verdict changes only on purpose.

The tests use released interfaces only. `straybit check` of version 0.3 differs in three ways:
it called `range_check` unclear after one flip in the request, it called `business_rule` protected,
and with `--tests` it did not recognise the store's checksum.
"""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

# The columns:
#   pytest   pytest --straybit-check
#   command  straybit check -- CLIENT
#   tests    straybit check --tests -- TEST
#   follow   straybit follow --through; "test": only the test noticed, "unseen": no verdict
#   trial    straybit replay --target, with a flip that turns 19.99 into 19.98
#
# Where the commands disagree, or are wrong:
#   checksum       `tests` can't look into the client, so its real check is unclear.
#   business_rule  `trial` gives a rule the same verdict as a checksum.
#   silent_drop    No wrong price arrives. Only `pytest` sees that, and only in its own process.
#                  `follow` has no verdict. Nor has `tests` on the reply, because the test also
#                  fails if only the checksum is wrong. Otherwise, a missing price is a wrong one.
TABLE = """
guard          message  pytest     command    tests      follow     trial
no_check       request  through    through    through    test       SILENT
no_check       reply    through    through    through    test       SILENT
checksum       request  protected  protected  protected  noticed    DETECTED
checksum       reply    protected  protected  unclear    noticed    DETECTED
business_rule  request  unclear    unclear    unclear    unseen     DETECTED
business_rule  reply    unclear    unclear    unclear    unseen     DETECTED
range_check    request  through    through    through    test       SILENT
range_check    reply    through    through    through    test       SILENT
silent_drop    request  through    through    through    unseen     SILENT
silent_drop    reply    protected  through    unclear    unseen     SILENT
hang           request  unclear    unclear    unclear    unseen     HANG
hang           reply    unclear    unclear    unclear    unseen     HANG
quoting_log    request  through    through    through    test       SILENT
quoting_log    reply    through    through    through    test       SILENT
"""

PROTECTED = {"protected", "noticed"}
UNPROTECTED = {"through", "test", "unnoticed"}
NO_VERDICT = {"unclear", "unseen"}

SHOP = Path(__file__).with_name("shop")
STRAYBIT = str(Path(sys.executable).with_name("straybit"))
PYTHON = [sys.executable, "-S"]
"""The shop needs only the standard library, and starts faster without `site`."""

FLIPS = 10
"""Enough for a verdict: each of the two values is settled after five flips."""
FLIPS_THAT_HANG = 2
"""One flip in each value, since every run that hangs takes seconds."""
COMMAND_FLIPS_THAT_HANG = 6
"""`straybit check` flips the reply five times before it turns to the request."""
HANG_TIMEOUT_S = 2
"""When `straybit check` gives up on a run that hangs. By default, it waits much longer once."""

LAST_DIGIT = 32
"""The bit of the body that turns 19.99 into 19.98."""


class Shop:
    """A copy of the shop with one guard, and the commands that judge it.

    Each `judge_` method returns the verdicts on the price in the request and in the reply.
    """

    def __init__(self, folder, guard):
        self.folder = folder
        self.environment = {**os.environ, "GUARD": guard}
        self.hangs = guard == "hang"

    def judge_pytest(self):
        """Run `pytest --straybit-check`."""
        flips = FLIPS_THAT_HANG if self.hangs else FLIPS
        options = ["--straybit-check", f"--straybit-flips={flips}", "--straybit-report=out"]
        self._run(sys.executable, "-m", "pytest", "--rootdir=.", "end_to_end.py", *options)
        return self._value_verdicts()

    def judge_command(self):
        """Run `straybit check` on the client, which does not know the right price."""
        options = self._check_options(COMMAND_FLIPS_THAT_HANG)
        self._run(STRAYBIT, "check", *options, "--", *PYTHON, "client.py")
        return self._value_verdicts()

    def judge_tests(self):
        """Run `straybit check --tests` on the test."""
        options = [*self._check_options(FLIPS_THAT_HANG), "--tests"]
        self._run(STRAYBIT, "check", *options, "--", *PYTHON, "end_to_end.py")
        return self._value_verdicts()

    def judge_follow(self):
        """Run `straybit follow` on the test."""
        options = ["--through=STORE_URL", "--follow=19.99", "--out=out"]
        self._run(STRAYBIT, "follow", *options, "--", *PYTHON, "end_to_end.py", codes=(0, 2))
        verdicts = {hop["message"]: hop["verdict"] for hop in self._read("way.json")["hops"]}
        return {"request": verdicts["PUT /price"], "reply": verdicts["GET /price"]}

    def judge_trial(self):
        """Run one trial for each message, with `straybit replay`."""
        return {
            "request": self._outcome(f"1/client:store/up/request/0/body/{LAST_DIGIT}"),
            "reply": self._outcome(f"1/client:store/down/reply/1/body/{LAST_DIGIT}"),
        }

    def _check_options(self, flips_that_hang):
        options = ["--through=STORE_URL", "--out=out"]
        if self.hangs:
            return [*options, f"--flips={flips_that_hang}", f"--timeout={HANG_TIMEOUT_S}"]
        return [*options, f"--flips={FLIPS}"]

    def _value_verdicts(self):
        tables = {table["name"]: table["rows"] for table in self._read("result.json")["tables"]}
        verdicts = {message: verdict for message, _, verdict, *_ in tables["values"]}
        return {"request": verdicts["PUT /price"], "reply": verdicts["GET /price (reply)"]}

    def _outcome(self, flip):
        shutil.rmtree(self.folder / "out", ignore_errors=True)
        self._run(STRAYBIT, "replay", flip, "--target=target:Shop", "--out=out")
        (trial,) = self._read("result.json")["trials"]
        # The reason tells the suite whether a busy machine is to blame.
        assert trial["outcome"] != "INVALID", f"INVALID: {trial['why']}"
        return trial["outcome"]

    def _run(self, *command, codes=(0, 1)):
        """Run a command. By default, it must reach a verdict, good (exit code 0) or bad (1)."""
        result = subprocess.run(
            command,
            cwd=self.folder,
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        print(result.stdout)
        assert result.returncode in codes, result.stdout

    def _read(self, name):
        return json.loads((self.folder / "out" / name).read_text())


def rows():
    """Yield the guard, the message and each command's verdict, for each row of the table."""
    header, *lines = (line.split() for line in TABLE.strip().splitlines())
    commands = header[2:]
    for guard, message, *verdicts in lines:
        yield guard, message, dict(zip(commands, verdicts, strict=True))


def cases():
    """Return each guard and command, with the verdicts that the table has for them."""
    expected = {}
    for guard, message, verdicts in rows():
        for command, verdict in verdicts.items():
            expected.setdefault((guard, command), {})[message] = verdict
    return [
        pytest.param(guard, command, verdicts, id=f"{guard}-{command}")
        for (guard, command), verdicts in expected.items()
    ]


@pytest.fixture
def shop(guard, tmp_path):
    """The shop with `guard`, and a running store. A trial starts a store of its own."""
    shop = Shop(shutil.copytree(SHOP, tmp_path / "shop"), guard)
    with subprocess.Popen(
        [*PYTHON, "store.py", "0"],
        cwd=shop.folder,
        env=shop.environment,
        stdout=subprocess.PIPE,
        text=True,
    ) as store:
        try:
            shop.environment["STORE_URL"] = f"http://127.0.0.1:{int(store.stdout.readline())}"
            yield shop
        finally:
            store.kill()


@pytest.mark.slow
@pytest.mark.timeout(400)  # `follow` has no option that shortens its wait for a test that hangs
@pytest.mark.parametrize(("guard", "command", "expected"), cases())
def test_each_command_gives_the_verdicts_of_the_table(shop, command, expected):
    """No verdict on the shop changes unless the table changes with it."""
    judge = getattr(shop, f"judge_{command}")
    assert judge() == expected


def test_the_commands_that_judge_a_test_never_contradict_each_other():
    """If one of them calls a price protected, none says that it lets damage through."""
    for guard, message, by_command in rows():
        verdicts = {by_command[command] for command in ("pytest", "tests", "follow")}
        verdicts -= NO_VERDICT
        assert verdicts <= PROTECTED or verdicts <= UNPROTECTED, f"{guard} {message}"
