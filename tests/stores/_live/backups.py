"""Run several scripts for backups against one cluster, each in a test of its own."""

import re
import shlex
import textwrap
from dataclasses import dataclass

from drafting import PASSWORD, assert_verdicts, run_suite
from tenacity import Retrying, stop_after_delay, wait_fixed

PASSES = "passed MASKED"
SCRIPTS = "scripts:/scripts"
"""The volume that the nodes and the jobs need. The description runs the files in it."""
BACKUP, RESTORE = "sh /scripts/backup", "sh /scripts/restore"

_TEST = """
def test_{name}(cluster):
    for name, text in {scripts!r}.items():
        cluster.exec({node!r}, ["sh", "-c", 'printf "%s" "$0" >/scripts/$1', text, name])
{before}
    for _ in range({case.times}):
        with cluster.trial(Disaster("db", {case.options})) as trial:
            trial.watch({case.watch_s})
        trial.expect_restored(within_s=120, lost_at_most_s={case.lost_at_most_s})
"""


@dataclass(frozen=True)
class Case:
    """`verdict` is a pattern for the status, the outcome and the reason. `says` is in the output."""

    backup: str
    restore: str
    verdict: str
    says: str = ""
    options: str = ""
    before: str = ""
    """Python for the beginning of the test."""
    times: int = 1
    watch_s: float = 0
    lost_at_most_s: float | None = None


def run_cases(project, node, cases):
    """Return the output and the verdicts. The description's store must be called `db`."""
    tests = ["from straybit import Disaster\n"]
    for name, case in cases.items():
        scripts = {"backup": case.backup, "restore": case.restore}
        before = textwrap.indent(case.before, "    ")
        tests.append(_TEST.format(name=name, node=node, scripts=scripts, before=before, case=case))
    (project.folder / "test_backups.py").write_text("\n".join(tests))
    command = (
        "pytest test_backups.py --straybit-target=compose.yaml --straybit-budgets=recovered=15s"
    )
    output, verdicts = run_suite(
        project, project.folder / "report", command=command, has_data=False
    )
    print(output, verdicts)
    return output, verdicts


def expect_cases(project, node, cases):
    """Compare the verdict of each case, and return the output."""
    output, verdicts = run_cases(project, node, cases)
    assert_verdicts(verdicts, {f"test_{name}": one.verdict for name, one in cases.items()}, output)
    for case in cases.values():
        assert case.says in " ".join(output.split()), case.says
    return output


def uncomment(path, start, end):
    """Remove the `#` from the lines after `start`, as a user would."""
    head, _, rest = path.read_text().partition(start)
    block = re.match(end, rest, re.DOTALL)[0]
    path.write_text(head + start + re.sub("(?m)^( *)# ?", r"\1", block) + rest[len(block) :])


def expect_suggestion_to_work(project, nodes, *, fill, **more):
    """Run `init` beside these nodes, and then its suggested backup. The commands `fill` add data."""
    volumes = {"backups": {}}
    for node in nodes.values():
        volumes |= {mount.partition(":")[0]: {} for mount in node["volumes"]}
        node["volumes"] = [*node["volumes"], "backups:/backups"]
    project.write(nodes, volumes=volumes, **more)
    project.run("docker compose up --detach")
    patiently = Retrying(stop=stop_after_delay(120), wait=wait_fixed(1), reraise=True)
    for words in fill:
        patiently(project.run, shlex.join(["docker", "compose", "exec", "-T", min(nodes), *words]))
    project.init()
    assert PASSWORD not in project.description.read_text()
    uncomment(project.description, "if you have any.\n", r"(  # [^\n]*\n)+")
    (tests,) = project.description.parent.glob("test_*.py")
    uncomment(tests, "remove the `#` below.\n", r"(#[^\n]*\n)+")

    output, verdicts = run_suite(project, project.folder / "report", "-k", "backup", "-n", "0")
    print(project.description.read_text(), output)
    assert len(verdicts) == 3
    assert_verdicts(verdicts, dict.fromkeys(verdicts, PASSES), output)
    assert "acknowledged writes" in output
    assert re.search(r"compared \d+ (row|document|key)", output)
    return " ".join(output.split())
