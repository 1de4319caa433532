"""What checks, `straybit follow` and `straybit disrupt` of 0.4 and 0.5 stored still works.

The files are in `stored/VERSION/`, and the programs that they are about in `stored/0.4/suite/`.

| file | command |
|---|---|
| `check/`, `baseline.json` | `pytest suite/test_shop.py --straybit-check --straybit-baseline` |
| `follow/`, `way.json` | `straybit follow --follow 19.99 --json`, with `suite/shop.py order` |
| `disrupt/`, `disruptions.json` | `straybit disrupt --only 'reply lost' --json`, with `order.sh` |
| `disruptions-compose.json` | `straybit disrupt --json` in `examples/shop`; only 0.4 |
| `disruptions-attempts.json` | `--only 'charges reply lost'` on `suite/attempts.py`; only 0.4 |
| `shard-1/`, `shard-2/` | the command of `disrupt/` with `--shard N/2`; since 0.5 |
"""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import msgspec
import pytest
from programs import (
    DISRUPT,
    ORDER,
    STORED,
    STRAYBIT,
    serve,
    serve_ledger,
    system_variables,
    together,
)
from shapes import describe_json

from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.rules import rulings
from straybit.apps.follow.history.replay import judge_history

SUITE = STORED / "0.4/suite"
VERSIONS = ("0.4", "0.5")


@pytest.fixture(params=VERSIONS)
def then(request):
    """The folder with the files of one version."""
    return STORED / request.param


@pytest.fixture(autouse=True)
def _in_a_copy(tmp_path, monkeypatch):
    """Work in a folder with the programs."""
    shutil.copytree(SUITE, tmp_path / "suite")
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def store_url():
    """The URL of the shop's server."""
    with serve(SUITE / "shop.py", "serve", "0") as port:
        yield f"http://127.0.0.1:{port}"


def run(*words, folder=None, **variables):
    """Run straybit in a process of its own, and return its exit code."""
    environment = os.environ | system_variables() | variables
    return subprocess.call([*STRAYBIT, *words], cwd=folder, env=environment)


def read(path):
    return json.loads(Path(path).read_bytes())


def pick(entries, *keys):
    return [[entry[key] for key in keys] for entry in entries]


@pytest.mark.parametrize(
    ("folder", "exit_code", "reports"),
    [("check", 0, []), ("follow", 0, ["way.json"]), ("disrupt", 1, ["disruptions.json"])],
)
def test_a_report_is_written_again(then, straybit, folder, exit_code, reports):
    """The journal alone gives the same exit code and outcomes, and files with the same keys."""
    shutil.copy(then / folder / "journal.ndjson", ".")
    assert straybit("report", ".").ret == exit_code
    result = then / folder / "result.json"
    for stored in (result, *(then / name for name in reports)):
        assert set(describe_json("", read(stored))) <= set(describe_json("", read(stored.name)))
    outcomes = pick(read(result)["trials"], "id", "outcome")
    assert pick(read("result.json")["trials"], "id", "outcome") == outcomes


@pytest.mark.parametrize(("seal", "exit_code"), [("yes", 0), ("no", 1)])
def test_the_baseline_of_a_check_still_protects(
    then, warm_pytest, tmp_path, store_url, seal, exit_code
):
    """The gate fails only if the client no longer verifies the checksum."""
    shutil.copy(then / "baseline.json", ".")
    options = ("suite/test_shop.py", "--straybit-check", "--straybit-baseline=baseline.json")
    assert warm_pytest.run(tmp_path, *options, STORE_URL=store_url, SEAL=seal).ret == exit_code


def test_a_flip_of_a_check_is_repeated(then, warm_pytest, tmp_path, store_url):
    """The stored command applies the same flip, with the same outcome."""
    trial = read(then / "check/result.json")["trials"][0]
    options = shlex.split(trial["replay"])[1:]
    assert warm_pytest.run(tmp_path, *options, STORE_URL=store_url).ret == 0
    again = read("straybit-out/check/repeat/result.json")["trials"]
    assert [trial["flips"], trial["outcome"]] in pick(again, "flips", "outcome")


def test_a_way_still_protects(tmp_path):
    """The baseline finds that the client no longer verifies the checksum."""

    def follow(version):
        baseline = f"--baseline={STORED}/{version}/way.json"
        options = ("--through=STORE_URL", baseline, f"--out={tmp_path / version}")
        order = ("python", "-S", "suite/shop.py", "order")
        with serve(SUITE / "shop.py", "serve", "0") as port:
            variables = {"STORE_URL": f"http://127.0.0.1:{port}", "SEAL": "no"}
            return subprocess.run(
                [*STRAYBIT, "follow", *options, "--", *order],
                env=os.environ | system_variables() | variables,
                stderr=subprocess.PIPE,
                text=True,
                check=False,
            )

    for done in together(follow, VERSIONS):
        assert done.returncode == 1, done
        complaint = done.stderr.splitlines()[-1]
        assert "GET /order" in complaint
        assert "PUT /order" not in complaint


def distinct(file, section, verdict, *keys):
    """These keys of each version's first entry with this verdict. Equal ones need only one run."""
    found = set()
    for version in VERSIONS:
        entries = read(STORED / version / file)[section]
        first = next(entry for entry in entries if entry["verdict"] == verdict)
        found.add(tuple(first[key] for key in keys))
    return [pytest.param(*values, id=values[0]) for values in sorted(found)]


@pytest.mark.parametrize(
    ("message", "command"), distinct("way.json", "hops", "noticed", "message", "repeat")
)
def test_a_hop_is_repeated(message, command, store_url):
    """The stored command names the same hop, which gets the same verdict."""
    options = shlex.split(command)[2:]
    assert run("follow", "--out=again", *options, STORE_URL=store_url) == 0
    assert [message, "noticed"] in pick(read("again/way.json")["hops"], "message", "verdict")


@pytest.mark.parametrize(
    ("id_", "command"), distinct("disruptions.json", "disruptions", "duplicated", "id", "repeat")
)
def test_a_disruption_is_repeated(id_, command, tmp_path):
    """The stored command finds the duplicate again; another application's baseline lacks it."""
    options = shlex.split(command)[2:]
    baseline = f"--baseline={STORED}/0.4/disruptions-compose.json"
    folder = tmp_path / "ledger"
    with serve_ledger(folder) as url:
        assert run("disrupt", baseline, *options, folder=folder, LEDGER_URL=url) == 1
    again = read(folder / "straybit-out/disrupt-repeat/disruptions.json")["disruptions"]
    assert pick(again, "id", "verdict") == [[id_, "duplicated"]]


def test_a_stored_finding_does_not_fail_the_run(tmp_path):
    """disruptions.json is a baseline."""

    def compare(version):
        options = ("--only=charges reply lost", f"--baseline={STORED}/{version}/disruptions.json")
        folder = tmp_path / version
        with serve_ledger(folder) as url:
            code = run(*DISRUPT, *options, "--", *ORDER, folder=folder, LEDGER_URL=url)
        again = read(folder / "straybit-out/disrupt/disruptions.json")["disruptions"]
        return code, pick(again, "verdict")

    assert together(compare, VERSIONS) == [(0, [["duplicated"]])] * len(VERSIONS)


def test_a_finding_that_0_4_could_not_see_is_a_warning(tmp_path):
    """A log of attempts or a store without a `state` neither fails the run nor hides a defect."""
    baseline = STORED / "0.4/disruptions-attempts.json"

    def compare(case):
        stores = ["--sqlite=other=seen.db"] if case == "sqlite" else []
        options = ("--only=charges reply lost", f"--baseline={baseline}", *stores)
        folder = tmp_path / case
        defect = case if case in ("doubles", "drops") else ""
        with serve_ledger(folder, "attempts.py", DEFECT=defect) as url:
            code = run(*DISRUPT, *options, "--", *ORDER, folder=folder, LEDGER_URL=url)
        report = read(folder / "straybit-out/disrupt/disruptions.json")
        assert pick(report["disruptions"], "is_finding") == [[True]], case
        has_warning = any(limit.startswith("Only a warning") for limit in report["limits"])
        return case, (code, has_warning)

    expected = {"log": (0, True), "sqlite": (0, True), "doubles": (1, False), "drops": (1, False)}
    assert dict(together(compare, expected)) == expected


def test_stored_shards_are_joined(straybit):
    """The joined report has the finding of one shard."""
    for name in ("shard-1", "shard-2"):
        shutil.copytree(STORED / "0.5" / name, name)
    result = straybit("report", "shard-1", "shard-2")
    assert result.ret == 1
    assert "duplicated" in result.stdout.str().lower()


def test_the_history_of_follow_is_judged_again():
    """Each hop gets the verdict that was stored."""
    way = judge_history(STORED / "0.5/follow/history.ndjson.gz")
    stored = read(STORED / "0.5/way.json")["hops"]
    assert [hop.verdict for hop in way.hops] == [hop["verdict"] for hop in stored]


def test_the_history_of_disrupt_is_judged_again():
    """Each disruption gets the verdict that was stored."""
    content = (STORED / "0.5/disrupt/history.json").read_bytes()
    history = msgspec.json.decode(content, type=DisruptHistory)
    verdicts = {id_: ruling.verdict for id_, ruling in rulings.judge_history(history).items()}
    stored = read(STORED / "0.5/disruptions.json")["disruptions"]
    assert verdicts == dict(pick(stored, "id", "verdict"))
