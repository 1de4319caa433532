"""What released versions stored still opens, whole. The files in `stored/` were written by them.

| file | command |
|---|---|
| `run/` | `straybit run july-2008 --backend sim --defences 2008 --seed 1 --out run` |
| `campaign/` | `straybit campaign --census gossip-1:gossip-2/state --field status --defences none --out campaign` |
| `cluster.json` | `straybit cluster up --servers 3 3 --balancers 1 1`; that cluster is gone |
| `replay.txt` | `pytest --straybit-replay-file`, with a trial that fails |
| `baseline.json` | `pytest --straybit-check --straybit-baseline` on `suite/` |
| `pytest/` | `pytest --straybit-report pytest`, with the trial of `replay.txt` |
| `system/` | `straybit check valkey_pair:ValkeyPair --bits 1 --field arg3 --out system` |
| `pytest-compose/` | pytest on a compose file, with flips, a partition, a kill, a failure and a skip |

Since 0.4, the run is one of `flip-under-latency`, and `pytest/` also has a recovery.
`test_stored_checks.py` and `test_stored_experiments.py` open what checks, `follow` and `disrupt` stored,
`test_stored_runs.py` the runs of 0.7, `test_stored_drivers.py` those of 0.8,
`test_stored_suites.py` those of 0.9, and `test_stored_copies.py` those of 0.10.
"""

import json
import shlex
import shutil
import socket
import subprocess

import pytest
from programs import STORED, STRAYBIT, serve_shop
from shapes import describe_json, lacking

from straybit.outcome import Outcome
from straybit_faults.client import ProxyServer

pytestmark = pytest.mark.slow

VERSIONS = ("0.1", "0.2", "0.3", "0.4", "0.5")
REPLAY_LINES = sorted(
    {(STORED / version / "replay.txt").read_text().strip() for version in VERSIONS}
)


@pytest.fixture(params=VERSIONS)
def stored(request, tmp_path, monkeypatch):
    """A copy of everything that one version stored, as the current folder."""
    shutil.copytree(STORED / request.param, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_a_run_says_the_same_when_its_report_is_written_again(stored, straybit):
    """The journal holds everything that the result had: verdict, trials, receipts, and figures."""
    then = json.loads((stored / "run/result.json").read_bytes())
    result = straybit("report", "run")
    assert (result.ret, "PASSED" in result.stdout.str(), then["verdict"]) == (0, True, "met")
    assert lacking(then, json.loads((stored / "run/result.json").read_bytes())) == []


@pytest.mark.parametrize(
    "folder",
    ["0.3/pytest", "0.3/system", "0.4/pytest", "0.5/pytest", "0.5/pytest-compose", "0.6/pytest"],
)
def test_a_run_with_findings_fails_again_when_its_report_is_written_again(
    folder, straybit, tmp_path
):
    """The journal alone gives a result with the same keys, verdict and trials,
    and all other files.
    """
    then = json.loads((STORED / folder / "result.json").read_bytes())
    shutil.copy(STORED / folder / "journal.ndjson", tmp_path)
    assert straybit("report", ".").ret == 1
    now = json.loads((tmp_path / "result.json").read_bytes())
    assert set(describe_json("result", then)) - set(describe_json("result", now)) == set()
    keys = then.keys() & {
        "verdict",
        "outcomes",
        "controls",
        "trials",
        "recoveries",
        "tests",
        "counts",
    }
    kept = {key: then[key] for key in keys}
    assert lacking(kept, now) == []
    assert {"junit.xml", "report.html", "summary.md"} <= {path.name for path in tmp_path.iterdir()}


def test_a_finished_campaign_has_the_same_map(stored, straybit):
    """`straybit diff` reads the folder and the map alone.

    The map that is drawn again has every bit.
    """
    then = json.loads((stored / "campaign/map.json").read_bytes())
    assert straybit("diff", "campaign", "campaign/map.json").ret == 0
    assert straybit("campaign", "--resume", "campaign").ret in (0, 1)
    assert (
        lacking(then["fields"], json.loads((stored / "campaign/map.json").read_bytes())["fields"])
        == []
    )


def test_an_interrupted_campaign_goes_on(stored, straybit):
    """A journal that ends in the middle is continued,
    and the map becomes that of the finished campaign.
    """
    then = json.loads((stored / "campaign/map.json").read_bytes())
    lines = (stored / "campaign/journal.ndjson").read_text().splitlines(keepends=True)
    (stored / "campaign/journal.ndjson").write_text("".join(lines[: len(lines) // 2]))
    for made in ("map.json", "campaign.sqlite"):
        (stored / "campaign" / made).unlink(missing_ok=True)
    assert straybit("campaign", "--resume", "campaign").ret in (0, 1)
    now = json.loads((stored / "campaign/map.json").read_bytes())
    outcomes = [
        [cell["outcome"] for field in found["fields"] for cell in field["cells"]]
        for found in (then, now)
    ]
    assert outcomes[0] == outcomes[1]


def test_a_trial_of_a_campaign_is_replayed(stored, straybit):
    """The id in a stored map still names a trial, which ends as it did."""
    cell = json.loads((stored / "campaign/map.json").read_bytes())["fields"][0]["cells"][0]
    result = straybit("replay", cell["trial"], "--run", "campaign", "--out", "again")
    assert result.ret == 0
    assert f'the same: "{Outcome(cell["outcome"]).words}" then' in result.stdout.str()


@pytest.mark.parametrize("line", REPLAY_LINES)
def test_a_replay_line_still_works(line, straybit):
    """The line that pytest stored repeats the failed trial."""
    result = straybit(*shlex.split(line)[1:], "--budget=recovered=1s")
    assert result.ret == 1
    assert "outcome: spread" in result.stdout.str()


def test_the_file_of_a_cluster_is_read(stored, straybit, dead_port):
    """The cluster is gone, and the message says that, instead of complaining about the file."""
    (stored / "cl").mkdir()
    card = json.loads((stored / "cluster.json").read_bytes())
    card["keeper"][1] = dead_port  # another program may have the stored port by now
    (stored / "cl/cluster.json").write_text(json.dumps(card))
    result = straybit("cluster", "status", "--cluster", "cl")
    assert result.ret == 2
    assert "gone" in result.stderr.str()


def test_a_proxy_configuration_is_loaded(tmp_path):
    """`straybit proxy --config` makes the proxies of a file that every version accepted."""
    config = tmp_path / "proxies.json"
    with socket.create_server(("127.0.0.1", 0)) as server:
        upstream = f"127.0.0.1:{server.getsockname()[1]}"
        config.write_text((STORED / "proxies.json").read_text().replace("127.0.0.1:9", upstream))
        command = [*STRAYBIT, "proxy", "--port=0", f"--config={config}"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                host, port = (
                    process.stdout.readline().split()[-1].removeprefix("http://").split(":")
                )
                proxy = ProxyServer(host, int(port)).proxies()["shop:stock"]
            finally:
                process.terminate()
    assert {toxic.name: toxic.type for toxic in proxy.toxics} == {
        "slow": "latency",
        "flip": "bitflip",
    }


@pytest.mark.parametrize("version", ["0.2", "0.3"])
def test_a_baseline_still_protects(version, tmp_path, warm_pytest):
    """The shop compares a checksum, as when the baseline was made; without that, the gate fails."""
    shutil.copytree(STORED / "suite", tmp_path, dirs_exist_ok=True)
    shutil.copy(STORED / version / "baseline.json", tmp_path)
    options = ("--straybit-check", "--straybit-baseline=baseline.json", "--straybit-flips=40")
    shop = tmp_path / "shop.py"
    with serve_shop(tmp_path) as variables:
        assert warm_pytest.run(tmp_path, *options, **variables).ret == 0
        shop.write_text(
            shop.read_text().replace(
                'if zlib.crc32(body) != int(answer.headers["X-CRC32"]):', "if False:"
            )
        )
        assert warm_pytest.run(tmp_path, *options, **variables).ret == 1
