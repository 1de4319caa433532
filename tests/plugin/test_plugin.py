"""The plugin as its users meet it: in a pytest run of its own."""

import re
import subprocess
import sys
import xml.etree.ElementTree as ET
from textwrap import dedent

import pytest

from straybit.journal.records import Verdict
from straybit.report.write import load_result

DETECTED = """
    from straybit import BitFlip

    def test_detected(cluster):
        flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
        with cluster.trial(flip) as trial:
            trial.expect_detected(by="gossip-crc", within_s=2)
        trial.expect_contained()
        trial.expect_recovered(within_s=5)
        trial.expect_outcome("DETECTED")
"""
THREE_NODES = """
    import pytest
    from straybit_nodes.topology import Topology

    @pytest.fixture
    def straybit_target():
        return Topology.gossip_only(3)
"""
REPLAY = "straybit replay 1/gossip-1:gossip-2/up/state/0/version/62 --defences none"
UNDEFENDED = (
    "--straybit-backend=sim",
    "--straybit-defences=none",
    "--straybit-budgets=recovered=0.5s",
)
"""Without defences a cluster never recovers, so each trial waits for this whole budget."""


@pytest.fixture
def run(pytester, run_pytest):
    """Run pytest in a process of its own over one file."""

    def _run(source, *args, fresh=False):
        pytester.makepyfile(source)
        return run_pytest(*args, fresh=fresh)

    return _run


def test_nothing_of_ours_is_imported_until_a_fixture_is_used():
    """The plugin imports nothing heavy until a fixture is used,
    so other pytest runs pay almost nothing.
    """
    code = (
        "import sys, straybit.pytest_plugin as _\n"
        "heavy = {'msgspec', 'aiohttp', 'boto3', 'rich', 'tenacity', 'scipy', 'urllib3', 'click', "
        "'docker'}\n"
        "found = {m.split('.')[0] for m in sys.modules} & heavy\n"
        "print(*sorted(found))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("\n", "")


def test_the_help_names_every_option(run):
    """`--help` lists the options, even if a description contains a percent sign."""
    printed = run("", "--help").stdout.str()
    for name in ("seed", "check", "fail-under", "control"):
        assert f"--straybit-{name}" in printed
    assert "such as 60%. [-]" in " ".join(printed.split())


def test_no_header_line_when_not_in_use(run):
    """A run that uses no cluster prints no straybit header."""
    result = run("def test_nothing(): pass")
    result.assert_outcomes(passed=1)
    assert "straybit:" not in result.stdout.str()


@pytest.mark.alone
@pytest.mark.parametrize("backend", ["process", pytest.param("docker", marks=pytest.mark.docker)])
def test_a_defended_cluster_passes_and_says_so_once(run, backend, request):
    """The README's kind of test passes on every backend,
    one header line names defences, backend and seed.
    """
    if backend == "docker":
        request.getfixturevalue("docker_engine")
    result = run(DETECTED, f"--straybit-backend={backend}", fresh=True)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(
        [f"straybit: defences all, backend {backend}, seed 0; 1 test uses a cluster"]
    )
    # pytest's own list of plugins names pytest-repeat.
    lines = [line for line in result.stdout.lines if not line.startswith("plugins: ")]
    assert "repeat" not in "\n".join(lines)


def test_an_undefended_cluster_fails_with_one_replay_line(run, pytester):
    """Without the defence the expectation fails, says what was seen instead,
    and how to repeat it.
    """
    pytester.makeconftest(THREE_NODES)
    result = run(
        DETECTED, "--straybit-backend=sim", "--straybit-defences=none", "--straybit-seed=7"
    )
    result.assert_outcomes(failed=1)
    line = f"{REPLAY} --backend sim --seed 7 --gossip-only 3"
    said = [
        "gossip-1 holds gossip-1.version = *",
        "gossip-crc did not notice within 2 s; no other check did",
        "The defence gossip-crc is off.",
        "",
        "*.py:*: trial.expect_detected(*",
        f"repeat: {line}",
    ]
    result.stdout.fnmatch_lines(said, consecutive=True)
    assert result.stdout.str().count("straybit replay") == 1
    assert (pytester.path / "straybit-out" / "replay.txt").read_text() == f"{line}\n"


def test_a_trial_that_proved_nothing_is_an_error(run, pytester):
    """Neither `pytest.raises` nor `xfail` accepts a flip that never came,
    and a forgotten `with` is not green.
    """
    pytester.makeconftest(THREE_NODES)
    result = run(
        """
        import pytest
        from straybit import BitFlip, TrialFailed

        NEVER = BitFlip("gossip-1:gossip-2", message="failed", field="owner", bit=0)

        def test_nothing_asked(cluster):
            with cluster.trial(NEVER):
                pass

        def test_undefended_must_fail(cluster):
            with pytest.raises(TrialFailed), cluster.trial(NEVER) as trial:
                trial.expect_detected(by="gossip-crc", within_s=1)

        @pytest.mark.xfail
        def test_xfail(cluster):
            with cluster.trial(NEVER):
                pass

        def test_forgotten(cluster):
            cluster.trial(NEVER)

        def test_recovery_without_with(cluster):
            cluster.expect_recovery(within_s=0.01)

        def test_begun_by_hand(cluster):
            cluster.trial(NEVER).begin()

        def test_an_error_of_ones_own(cluster):
            with pytest.raises(KeyError), cluster.trial(NEVER):
                raise KeyError

        @pytest.mark.xfail(strict=True)
        def test_xfail_for_a_reason(cluster):
            assert cluster is None
        """,
        "--straybit-backend=sim",
    )
    result.assert_outcomes(errors=7, xfailed=1)
    result.stdout.fnmatch_lines(
        [
            "*ERROR at call of test_nothing_asked*",
            "No verdict: no message matched 1/gossip-1:gossip-2/up/failed*",
            (
                "a trial of 1/gossip-1:gossip-2/up/failed* was created but never judged: "
                "use it in a `with` statement"
            ),
            "cluster.expect_recovery() did nothing, because it was called without `with`*",
            (
                "KeyError ended a trial of 1/gossip-1:gossip-2/up/failed* before it was judged: "
                "catch the error inside*"
            ),
        ]
    )


def test_an_invalid_flip_is_one_clear_line(run, pytester):
    """An unknown link, message, field or bit is refused before arming,
    and the error lists the valid ones.
    """
    pytester.makeconftest(THREE_NODES)
    result = run(
        """
        import pytest
        from straybit import BitFlip

        @pytest.mark.parametrize(("link", "message", "field", "bit", "says"), [
            ("gossip-1:gossip-9", "state", "version", 0, "there is no link gossip-1:gossip-9; gossip-1 has"),
            ("gossip-1:gossip-2", "stat", "version", 0, "gossip has no message 'stat'; did you mean 'state'"),
            ("gossip-1:gossip-2", "state", "versio", 0, "field 'versio'; did you mean 'version'"),
            ("gossip-1:gossip-2", "state", "version", 64, "field version has bits 0..63, not 64"),
            ("gossip-1:gossip-2", "state", "gossip-9.version", 0, "has no field 'gossip-9.version'"),
        ])
        def test_wrong(cluster, link, message, field, bit, says):
            with pytest.raises(ValueError, match=says):
                cluster.trial(BitFlip(link, message=message, field=field, bit=bit))
        """,
        "--straybit-backend=sim",
    )
    result.assert_outcomes(passed=5)


FAILURES = """
    from straybit import BitFlip

    FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)

    def aimed(cluster, flip):
        return cluster.trial(flip)

    def test_silent(cluster):
        with cluster.trial(FLIP):
            pass

    def test_unknown_check(cluster):
        with cluster.trial(FLIP) as trial:
            trial.expect_detected(by="gossip-cbc", within_s=2)

    def test_impossible(cluster):
        with aimed(cluster, BitFlip("gossip-1:gossip-2", message="state", field="versoin", bit=62)):
            pass

    def test_own_mistake(cluster):
        with cluster.trial(FLIP) as trial:
            trial.expect_outcome("SPREAD")
        assert trial.record.depth == 99

    def test_good(cluster):
        with cluster.trial(FLIP) as trial:
            trial.expect_outcome("SPREAD")
"""


@pytest.fixture(scope="module")
def failures(warm_pytest, tmp_path_factory):
    """The result of FAILURES on the whole cluster, about which there is most to say."""
    folder = tmp_path_factory.mktemp("failures")
    (folder / "test_failures.py").write_text(dedent(FAILURES))
    return warm_pytest.run(folder, *UNDEFENDED)


def test_a_dangerous_outcome_fails_a_test_that_does_not_expect_it(failures):
    """A dangerous outcome, such as SPREAD, fails a test unless the test expects it."""
    failures.assert_outcomes(failed=2, errors=2, passed=1)
    failures.stdout.fnmatch_lines(
        [
            "After the bit flip in *, wrong data spread to other nodes*",
            "*",
            "FAILED *::test_silent*",
        ]
    )
    failures.stdout.no_fnmatch_line("FAILED *::test_good*")


def test_a_failure_is_reported_in_a_few_lines(failures):
    """A failure starts with what happened, hides straybit's frames,
    and has a replay command only if it can run.
    """
    text = failures.stdout.str()
    assert "pytest_plugin/cluster_fixture.py" not in text
    assert "trial.py:" not in text
    told = re.split(r"\n_{5,} ", re.split("=+ straybit =", text)[0])[1:]
    parts = {re.search(r"test_\w+", part)[0]: part.splitlines()[1:] for part in told}
    assert max(map(len, parts.values())) <= 15
    assert parts["test_silent"][0].startswith("After the bit flip in ")
    assert "(SPREAD)" not in text
    assert parts["test_unknown_check"][0].startswith(
        "there is no check 'gossip-cbc'; did you mean 'gossip-crc'?"
    )
    assert parts["test_impossible"][0].startswith(
        "message state of gossip has no field 'versoin'; did you mean"
    )
    repeated = [name for name, lines in parts.items() if "straybit replay" in "".join(lines)]
    assert repeated == ["test_silent", "test_own_mistake"]
    assert any(line.startswith("the whole test: pytest ") for line in parts["test_own_mistake"])
    assert (
        f"repeat: {REPLAY} --backend sim --seed 0 --budget recovered=0.5s" in parts["test_silent"]
    )


HARMLESS = """
    def test_harmless(cluster):
        with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="load", bit=0)) as trial:
            trial.expect_outcome("MASKED")
"""


@pytest.fixture(scope="module")
def two_runs(warm_pytest, tmp_path_factory):
    """A folder in which the same flips were tried without and then with xdist,
    and the result of the second run.
    """
    folder = tmp_path_factory.mktemp("two_runs")
    (folder / "conftest.py").write_text(dedent(THREE_NODES))
    (folder / "test_failures.py").write_text(dedent(FAILURES + HARMLESS))
    first = warm_pytest.run(
        folder, *UNDEFENDED, "--junitxml=alone.xml", "-k", "silent or own_mistake or harmless"
    )
    first.assert_outcomes(failed=2, passed=1)
    second = warm_pytest.run(
        folder, "-n2", *UNDEFENDED, "--junitxml=workers.xml", "-k", "silent or good or harmless"
    )
    second.assert_outcomes(failed=1, passed=2)
    return folder, second


def test_both_junit_files_have_the_same_message(two_runs):
    """It says what was seen, and not only the terminal's first sentence."""
    project, _ = two_runs
    own, of_pytest = (
        ET.parse(project / name).find(".//failure").get("message")
        for name in ("straybit-out/pytest/junit.xml", "workers.xml")
    )
    _sentence, evidence = of_pytest.splitlines()
    assert "holds" in evidence
    assert own == of_pytest.replace("\n", " ")


def test_a_run_with_clusters_leaves_a_report(two_runs):
    """All trials of all workers are in it, with the logs of failed tests.

    A later run replaces it.
    """
    project, result = two_runs
    folder = project / "straybit-out" / "pytest"
    result.stdout.fnmatch_lines([f"straybit: report: {folder / 'report.html'}"])
    found = load_result(folder)
    assert (found.verdict, found.defended) == (Verdict.NOT_MET, "no defences")
    assert [e.met for e in found.expectations if e.text.endswith("test_good passes")] == [True]
    assert {trial.id.partition("::")[2] for trial in found.trials} == {
        "test_silent",
        "test_good",
        "test_harmless",
    }
    (logs,) = folder.glob("logs/*/*")
    assert logs.name.endswith("test_silent")
    assert (logs / "gossip-1.ndjson").stat().st_size > 0


def test_workers_reach_the_same_verdicts(two_runs):
    """The same flips end alike with and without xdist."""
    project, _ = two_runs

    def verdicts(file):
        root = ET.parse(project / file).getroot()
        return sorted(
            found.get("value") for found in root.iter("property") if found.get("name") == "straybit"
        )

    alone = verdicts("alone.xml")
    assert [verdict.split()[0] for verdict in alone] == ["MASKED", "SPREAD", "SPREAD"]
    assert verdicts("workers.xml") == alone


def test_a_report_that_cannot_be_written_is_one_line(run, pytester):
    """A report that cannot be written is mentioned in one line
    and does not change the test results.
    """
    (pytester.path / "taken").write_text("")
    pytester.makeconftest(THREE_NODES)
    result = run(FAILURES, *UNDEFENDED, "--straybit-report=taken", "-k", "good")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(
        ["straybit: no report: *taken*; choose another folder with --straybit-report"]
    )


def test_fixtures_can_be_overridden(run):
    """Users can override the defences, budgets, size, workload and steady probe."""
    result = run(
        """
        import pytest
        from straybit import BitFlip
        from straybit_nodes.topology import Topology

        @pytest.fixture
        def straybit_target():
            return Topology.gossip_only(3)

        @pytest.fixture
        def straybit_defences():
            return "none"

        @pytest.fixture
        def straybit_budgets():
            return {"recovered": 0.5}

        @pytest.fixture
        def straybit_steady():
            return lambda cluster: ["the probe says no"] if cluster.topology.storage else cluster.disagreements()

        def test_poison(cluster):
            with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)) as trial:
                trial.expect_outcome("SPREAD")
            assert trial.record.sticky
            assert trial.record.blast_radius == 2

        def test_a_poisoned_cluster_is_not_used_again(cluster):
            assert cluster.doubts() == ()
        """,
        "--straybit-backend=sim",
    )
    result.assert_outcomes(passed=2)


def test_a_probe_that_says_no_makes_the_trial_invalid(run):
    """A cluster that is not steady before the flip proves nothing."""
    result = run(
        """
        import pytest
        from straybit import BitFlip, InvalidTrial
        from straybit_nodes.topology import Topology

        @pytest.fixture
        def straybit_target():
            return Topology.gossip_only(2)

        @pytest.fixture
        def straybit_steady():
            return lambda cluster: ["the disk is full"]

        @pytest.fixture
        def straybit_budgets():
            return {"recovered": 0.5}

        def test_doubt(cluster):
            with pytest.raises(InvalidTrial, match="not steady before the flip: the disk is full"):
                with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="load", bit=1)):
                    pass
        """,
        "--straybit-backend=sim",
    )
    result.assert_outcomes(passed=1)


@pytest.mark.parametrize(
    ("option", "says"),
    [
        ("defences=luck", "straybit_defences: unknown defence luck; choose from none, 2008, all*"),
        ("backend=paper", "straybit: there is no backend 'paper'; choose from process*"),
        ("budgets=lunch=5s", "straybit_budgets: budget 'lunch=5s' is not NAME=SECONDS*"),
    ],
)
def test_an_invalid_setting_is_one_clear_line(run, option, says):
    """An invalid cluster setting is an error without a traceback,
    with one line that repeats the test.
    """
    result = run(DETECTED, f"--straybit-{option}")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines([says])
    result.stdout.no_fnmatch_line("*pytest_plugin/*.py:*")
    result.stdout.no_fnmatch_line("*Traceback*")
    result.stdout.fnmatch_lines([f"pytest *::test_detected *--straybit-{option}*"])


def test_a_cluster_that_does_not_start_shows_its_last_output(run):
    """A backend's error is shown unchanged, with the node's last output and without a traceback."""
    result = run(
        """
        import pytest
        from straybit.backends import BackendError

        class Broken:
            def get(self, *_):
                raise BackendError("gossip-1 ended with status 1\\n  out of memory")

        @pytest.fixture(scope="session")
        def straybit_systems():
            return Broken()

        def test_nothing(cluster):
            pass
        """
    )
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["straybit: gossip-1 ended with status 1", "  out of memory"])
    result.stdout.no_fnmatch_line("*BackendError*")


def test_the_replay_line_of_a_test_has_the_values_of_its_fixtures(run):
    """If no trial ran, the replay line has the values of the test's fixtures,
    not those of the options.
    """
    result = run(
        """
        import pytest
        from straybit_nodes.topology import Topology

        @pytest.fixture
        def straybit_target():
            return Topology.gossip_only(2)

        @pytest.fixture
        def straybit_defences():
            return "gossip-crc"

        @pytest.fixture
        def straybit_backend():
            return "sim"

        @pytest.fixture
        def straybit_seed():
            return 41

        @pytest.fixture
        def straybit_budgets():
            return {"recovered": 0.5}

        def test_wrong(cluster):
            raise RuntimeError("no trial")
        """
    )
    result.assert_outcomes(failed=1)
    words = (
        "--straybit-defences=gossip-crc --straybit-backend=sim --straybit-seed=41 "
        "--straybit-budgets=recovered="
    )
    result.stdout.fnmatch_lines([f"pytest *::test_wrong {words}0.5s"])


def test_the_replay_line_names_the_trial_that_failed(run, pytester):
    """Of several trials the one whose expectation failed is played again,
    with the size of its cluster.

    Each leaves its outcome and flip in JUnit, one that an exception ended too.
    """
    result = run(
        """
        import pytest
        from straybit import BitFlip
        from straybit_nodes.topology import Topology

        @pytest.fixture
        def straybit_target():
            return Topology.gossip_only(3)

        @pytest.fixture
        def straybit_budgets():
            return {"detected": 1.5}

        def test_two(cluster):
            with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="load", bit=1)) as first:
                pass
            with cluster.trial(BitFlip("gossip-2:gossip-3", message="state", field="load", bit=1)):
                pass
            first.expect_outcome("SILENT")

        def test_thrown(cluster):
            with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="load", bit=2)):
                raise RuntimeError("in the block")
        """,
        "--junitxml=junit.xml",
        "--straybit-backend=sim",
    )
    result.assert_outcomes(failed=2)
    options = "--defences all --backend sim --seed 0 --budget detected=1.5s --gossip-only 3"
    lines = [
        f"straybit replay 1/gossip-1:gossip-2/up/state/0/load/{bit} {options}" for bit in (1, 2)
    ]
    assert (pytester.path / "straybit-out" / "replay.txt").read_text().splitlines() == lines
    junit = (pytester.path / "junit.xml").read_text()
    for said in (
        "DETECTED 1/gossip-2:gossip-3/up/state/0/load/1",
        "not judged 1/gossip-1:gossip-2/up/state/0/load/2",
    ):
        assert f'<property name="straybit" value="{said}"' in junit


def test_options_can_be_set_in_the_ini_file(run, pytester):
    """Options can be set in the ini file, and the command line overrides them."""
    pytester.makeini("[pytest]\nstraybit_seed = 5\nstraybit_defences = none\n")
    source = """
        def test_settings(straybit_seed, straybit_defences, straybit_systems):
            print(f"seed={straybit_seed} defences={straybit_defences}")
    """
    result = run(source, "-s", "--straybit-defences=all")
    result.stdout.fnmatch_lines(["*seed=5 defences=all*"])


def test_a_seed_that_is_no_number_is_a_usage_error(run):
    """A wrong option ends the run before it begins, in one line."""
    result = run("def test_nothing(): pass", "--straybit-seed=x")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["ERROR: --straybit-seed 'x' is neither a number nor random"])


def test_workers_share_the_controllers_seed(run, pytester):
    """Under xdist a random seed is drawn once, and every worker has it."""
    source = """
        import os
        import pytest

        @pytest.mark.parametrize("number", range(8))
        def test_seed(straybit_seed, number):
            with open("seeds", "a") as file:
                file.write(f"{os.environ['PYTEST_XDIST_WORKER']} {straybit_seed}\\n")
    """
    result = run(source, "-n", "2", "--straybit-seed=random")
    result.assert_outcomes(passed=8)
    said = [line.split() for line in (pytester.path / "seeds").read_text().splitlines()]
    assert {worker for worker, _ in said} == {"gw0", "gw1"}
    assert len({seed for _, seed in said}) == 1


def test_flips_that_may_not_have_been_read_are_counted(run):
    """The summary counts flips that were acknowledged by the kernel but may not have been read."""
    source = """
        import msgspec, pytest
        from straybit import BitFlip
        from straybit_nodes.topology import Topology

        @pytest.fixture
        def straybit_target():
            return Topology.gossip_only(3)

        @pytest.mark.parametrize("unread", [(), ("storage-1",)])
        def test_one(cluster, unread):
            with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)) as trial:
                pass
            trial.record = msgspec.structs.replace(trial.record, unread=unread)
    """
    result = run(source, "--straybit-backend=sim")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(
        ["straybit: flips that were acknowledged but may not have been read: 1"]
    )


SKIPS = """
    import pytest

    def test_in_containers(straybit_seed):
        pytest.skip("no container engine answers")

    @pytest.mark.skipif("True", reason="not on this machine")
    def test_marked(cluster):
        pass

    @pytest.mark.xfail
    def test_expected(straybit_seed):
        assert False

    def test_other():
        pytest.skip("not ours")
"""


def test_a_skipped_test_fails_the_run_if_that_is_forbidden(run, pytester):
    """`--straybit-forbid-skip` fails skipped straybit tests with their reason,
    and allows other skips.
    """
    run(SKIPS).assert_outcomes(skipped=3, xfailed=1)
    result = run(SKIPS, "--straybit-forbid-skip")
    result.assert_outcomes(failed=1, errors=1, skipped=1, xfailed=1)
    result.stdout.fnmatch_lines(
        [
            "--straybit-forbid-skip: test_marked was skipped: not on this machine",
            "--straybit-forbid-skip: test_in_containers was skipped: no container engine answers",
        ]
    )
    pytester.makeini("[pytest]\nstraybit_forbid_skip = true")
    assert run(SKIPS).ret == 1


def test_a_module_that_was_skipped_as_a_whole_counts_if_it_asks_for_a_cluster(run):
    """A skipped module counts if its source uses `cluster`,
    since its tests were never collected.
    """
    skipped = (
        "import pytest\npytest.skip('no server', allow_module_level=True)\ndef test_one({}): pass"
    )
    result = run(skipped.format("cluster"), "--straybit-forbid-skip")
    result.stdout.fnmatch_lines(["--straybit-forbid-skip: test_*.py was skipped: no server"])
    assert result.ret == 2
    assert run(skipped.format("tmp_path"), "--straybit-forbid-skip").ret == 5


def test_a_checked_test_may_not_be_skipped_either(run):
    """`--straybit-forbid-skip` fails a check with a skipped test,
    which the table would silently omit.
    """
    result = run(
        "import pytest\ndef test_one(): pytest.skip('no server')",
        "--straybit-check",
        "--straybit-forbid-skip",
    )
    result.stdout.fnmatch_lines(["--straybit-forbid-skip: test_one was skipped: no server"])
    assert result.ret != 0
