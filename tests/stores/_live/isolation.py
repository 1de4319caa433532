"""Run transactions at several levels, and collect what they have shown."""

import json
import os

from drafting import run_suite

COMMAND = "pytest test_isolation.py --straybit-target=compose.yaml"
WEAK_READS = {"a non-repeatable read", "a lost update", "read skew", "write skew"}
"""What read committed must show in a few seconds. A long fork may come on top."""

_TEST = """
def test_{name}(cluster):
    cluster.exec("db", {command!r})
    with cluster.trial(workload="transactions") as trial:
        trial.watch(6)
    trial.expect_isolation({expected!r})
"""
_STORM = """
from straybit import Storm


def test_storm(cluster):
    with cluster.trial(Storm(seconds=45, nodes={nodes!r}), workload="transactions") as trial:
        pass
    trial.expect_isolation("serializable")
"""


def write_server(project, kind, node, **settings):
    """Describe one server, which is called `db`."""
    description = {"copy": False, "stores": {"db": {"kind": kind, **settings}}}
    project.write({"db": node}, **{"x-straybit": description})


def run_tests(project, source, *options, command=COMMAND):
    """Return the output, the verdicts, and the record of each test's transactions."""
    (project.folder / "test_isolation.py").write_text(source)
    report = project.folder / "report"
    output, verdicts = run_suite(project, report, *options, command=command)
    print(output)
    tests = json.loads((report / "result.json").read_text())["tests"]
    records = {
        test["id"].partition("::")[2]: [one for data in test["data"] for one in data["isolation"]]
        for test in tests
    }
    return output, verdicts, records


def find_anomalies(project, set_level, levels):
    """Return the output, and the anomalies of each level. All levels must keep their promises.

    The shell command `set_level` makes a level the server's default.
    A last test expects serializability at the first level, and must fail.
    """
    cases = {level.replace(" ", "_"): (level, None) for level in levels}
    cases["more"] = levels[0], "serializable"
    tests = [
        _TEST.format(name=name, command=set_level.format(level=level), expected=expected)
        for name, (level, expected) in cases.items()
    ]
    output, verdicts, records = run_tests(project, "\n".join(tests))

    assert verdicts.pop("test_more").startswith("failed"), output
    assert all(verdict.startswith("passed") for verdict in verdicts.values()), output
    found = {}
    for (record,) in map(records.get, verdicts):
        found[record["level"]] = {case["name"] for case in record["cases"]} - {"a long fork"}
        print(record["level"], record["commits"], [case["name"] for case in record["cases"]])
    return " ".join(output.split()), found


def expect_storm_to_pass(project, nodes, target="compose.yaml"):
    """Run a storm at serializable. `STRAYBIT_STORM=10m` makes it longer."""
    duration = f"--straybit-storm={os.environ.get('STRAYBIT_STORM', '45s')}"
    command = f"pytest test_isolation.py --straybit-target={target}"
    source = _STORM.format(nodes=nodes)
    budget = "--straybit-budgets=recovered=90s"  # that of the draft for Patroni
    output, verdicts, _ = run_tests(project, source, duration, budget, command=command)
    assert verdicts["test_storm"].startswith("passed"), output
    assert "transactions were checked at serializable" in output
