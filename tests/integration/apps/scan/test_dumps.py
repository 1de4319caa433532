"""`straybit check` with a dump of real size: sampled rows, few runs, progress and a time limit."""

import json
import re
import subprocess
import sys
from contextlib import closing

import pytest
import servers

from straybit.engine.capture.messages import TrafficReader
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.recording import record
from straybit.engine.capture.rows import with_ordinals

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(600)]

ROWS = 40_000
TABLES = ("alder", "birch", "cedar", "elm")
CHECK = [sys.executable, "-c", "from straybit.cli import main; main()", "check"]
LOGIN = "-h {host} -p {port} -U tester postgres"


@pytest.fixture(scope="module")
def server():
    """PostgreSQL with long tables."""
    with servers.postgres() as address:
        for name in TABLES:
            rows = f"SELECT n, md5('{name}' || n) AS note FROM generate_series(0, {ROWS - 1}) n"
            psql(address, f"CREATE TABLE {name} AS {rows}")
        yield address


def psql(address, sql):
    """Run a statement, and return what it prints."""
    command = [servers.program("psql", "postgresql"), *LOGIN.split(), "-Atc", sql]
    return subprocess.check_output(servers.named(command, address))


@pytest.fixture
def check(server, tmp_path):
    """Check a shell script. The result also has the number of its `runs`, and its `trials`."""

    def run(script, *options):
        log = tmp_path / "runs"
        log.write_text("")
        for name in ("pg_dump", "psql"):
            program = f"{servers.program(name, 'postgresql')} {LOGIN}"
            script = re.sub(rf"(?<!/){name}", program, script)
        words = ["--to={}:{}".format(*server), f"--out={tmp_path}/out", *options]
        words += ["--", "sh", "-c", f"printf x >> {log}; {script}"]
        done = subprocess.run([*CHECK, *words], capture_output=True, text=True, check=False)
        done.runs = len(log.read_text())
        newest = max(tmp_path.rglob("result.json"), key=lambda path: path.stat().st_mtime_ns)
        done.trials = json.loads(newest.read_text())["trials"]
        return done

    return run


def direct(server):
    """A command line of psql that does not use the proxy."""
    return " ".join(servers.named([servers.program("psql", "postgresql"), LOGIN], server))


def ordinal_of(trial):
    """The number of the flipped row in its table."""
    return trial["receipts"][0]["ordinal"]


@pytest.mark.parametrize("sql", ["COPY alder TO STDOUT", "TABLE alder"])
def test_a_long_result_is_sampled_and_its_rows_keep_their_numbers(server, sql):
    """The sample reaches to the end, and all other rows are counted."""
    with closing(ProxyProcess()) as proxy:
        links = ProxyLinks(proxy.address, brief=True, sample=True)
        psql(links.through(*server), sql)
        messages = links.exchange(0.0).messages
    rows = [message for message in messages if message.kind in ("copy_data", "data_row")]
    assert len(rows) < ROWS / 40
    assert sum(1 + row.omitted_rows for row in rows) == ROWS
    assert rows[-1].row > 0.98 * ROWS
    for ordinal, row in with_ordinals(rows):
        assert re.search(rb"(?<!\d)%d[\t\0]" % ordinal, row.data[5:])
    assert messages[-2].kind == "ready_for_query"


def test_a_restore_in_large_pieces_gets_a_smaller_sample(server, tmp_path):
    """psql sends 8 KiB at a time. The pieces that may be flipped are spread over all of them."""
    (tmp_path / "rows").write_bytes(4 * psql(server, "COPY alder TO STDOUT"))
    restore = f"CREATE TEMP TABLE copy (LIKE alder);\n\\copy copy FROM {tmp_path}/rows"
    (tmp_path / "restore.sql").write_text(restore)
    command = [
        servers.program("psql", "postgresql"),
        *LOGIN.split(),
        "-qf",
        f"{tmp_path}/restore.sql",
    ]
    with closing(ProxyProcess()) as proxy:
        links = ProxyLinks(proxy.address, brief=True, sample=True)
        subprocess.run(servers.named(command, links.through(*server)), check=True)
        capture = links.exchange(0.0)
    pieces = [message for message in capture.messages if message.kind == "copy_data"]
    count = sum(1 + piece.omitted_rows for piece in pieces)
    assert len(pieces) < count / 8
    targets = record("psql", [(capture, 1.0)] * 3).targets
    ordinals = [target.ordinal for target in targets if target.sent.kind == "copy_data"]
    assert len(ordinals) >= 8
    assert ordinals == list(range(0, count, ordinals[1]))


def test_results_in_which_nothing_is_flipped_are_only_counted(server):
    """They keep their first rows, and the result with the flip keeps its whole sample."""
    with closing(ProxyProcess()) as proxy:
        links = ProxyLinks(proxy.address, brief=True, sample=True)
        psql(links.through(*server), "COPY alder TO STDOUT; SELECT 1")
        psql(links.through(*server), "COPY birch TO STDOUT")
        events = links.passages()
    everything = TrafficReader(sample=True).read(events).messages
    focused = TrafficReader(sample=True).read(events, focus="COPY birch*").messages

    def rows_of(table, messages):
        return [one for one in messages if one.kind == "copy_data" and table in one.identity]

    assert len(rows_of("birch", focused)) > 500
    assert rows_of("birch", focused) == rows_of("birch", everything)
    assert len(rows_of("alder", focused)) < 100
    assert sum(1 + row.omitted_rows for row in rows_of("alder", focused)) == ROWS
    others = [message for message in everything if message.kind != "copy_data"]
    assert [message for message in focused if message.kind != "copy_data"] == others


@pytest.mark.parametrize(
    ("script", "baseline_runs"), [("pg_dump", 3), ("pg_dump -f {dir}/shop.sql", 4)]
)
def test_each_flip_in_a_dump_takes_one_run(check, script, baseline_runs):
    """Every table gets a flip, far from its first rows, and the report admits the sample."""
    done = check(script, f"--flips={len(TABLES)}")
    assert done.returncode == 0, done.stderr
    assert [trial["outcome"] for trial in done.trials] == ["SILENT"] * len(TABLES)
    for name in TABLES:
        assert any(name in trial["flips"][0] for trial in done.trials)
    assert min(map(ordinal_of, done.trials)) > 256
    assert done.runs == baseline_runs + len(TABLES) + 1
    assert "most rows of a long result" in " ".join(done.stdout.split())


def test_any_row_can_be_repeated(check):
    """A flip id of an earlier version may name a row that is not in the sample."""
    script = "psql -c 'COPY alder TO STDOUT'"
    (trial,) = check(script, "--flips=1").trials
    ordinal = ordinal_of(trial)
    for wanted in (ordinal, ordinal + 1):
        flip = trial["flips"][0].replace(f"/{ordinal}/", f"/{wanted}/")
        (repeated,) = check(script, f"--repeat={flip}").trials
        assert (repeated["outcome"], ordinal_of(repeated)) == ("SILENT", wanted)


def test_a_result_with_more_than_the_flip_is_confirmed(check):
    """The digest differs too, so the result alone does not show where the difference came from."""
    copy = "psql -c 'COPY alder TO STDOUT'"
    done = check(f"{copy} | tee {{dir}}/rows | md5sum", "--flips=1")
    assert [trial["outcome"] for trial in done.trials] == ["SILENT"]
    assert done.runs == 4 + 2 * 2  # twice a run with the flip and one without


def test_a_restore_leaves_the_right_data_behind(check, server):
    """The run without a flip is postponed, but not left out."""
    row = "the only row of this long table"
    write = (
        f"DROP TABLE IF EXISTS one; CREATE TABLE one (note text); INSERT INTO one VALUES ('{row}')"
    )
    done = check(
        f'psql -q -c "{write}" 2>/dev/null',
        "--flips=1",
        f"--state={direct(server)} -Atc 'TABLE one'",
    )
    stored = psql(server, "TABLE one")
    psql(server, "DROP TABLE one")
    assert [trial["outcome"] for trial in done.trials] == ["SILENT"]
    assert done.runs == 4 + 1 + 1
    assert stored == f"{row}\n".encode()


def test_lasting_damage_of_a_flip_is_not_blamed_on_the_next_one(check, server, tmp_path):
    """The command never replaces a row, so the first wrong one stays."""
    write = (
        "CREATE TABLE IF NOT EXISTS kept (a text, b text); "
        "INSERT INTO kept SELECT 'the first of two long values', 'and this is the second one' "
        "WHERE NOT EXISTS (TABLE kept)"
    )
    # The row is removed before each baseline run and the first flip, but no later.
    remove = (
        f"[ $(wc -c < {tmp_path}/runs) -gt 5 ] || {direct(server)} -qc 'DROP TABLE IF EXISTS kept'"
    )
    state = f"--state={direct(server)} -Atc 'TABLE kept'"
    done = check(f'({remove}; psql -q -c "{write}") 2>/dev/null', "--flips=2", state)
    psql(server, "DROP TABLE kept")
    assert [trial["outcome"] for trial in done.trials] == ["SILENT"]
    assert "A flip left data behind" in done.stderr


def test_the_time_limit_stops_a_baseline_run_and_the_log_shows_progress(check):
    """The command would run for ten minutes, and standard error is no terminal."""
    done = check("psql -c 'SELECT 1'; sleep 599", "--time=5s")
    assert done.returncode == 2
    assert "the time was over before the first flip" in done.stderr
    assert re.search(r"^(Starting|Running sh without a flip) \(\d+ s\)$", done.stderr, re.MULTILINE)


def test_the_time_limit_stops_a_run_with_a_flip(check, tmp_path):
    """The flips that were finished are reported."""
    hang = f"[ $(wc -c < {tmp_path}/runs) -lt 5 ] || sleep 599"
    select = 'psql -c "SELECT note, md5(note) FROM alder WHERE n = 7" -At'
    done = check(f"{select}; {hang}", "--time=15s", "--timeout=10m")
    assert done.returncode == 0, done.stderr
    assert "--time stopped sh" in done.stderr
    assert [trial["outcome"] for trial in done.trials] == ["SILENT"]


def test_more_traffic_than_the_proxy_can_hold_is_refused_after_the_first_run(check):
    """Each row is a result of its own, so none is left out."""
    statements = "SELECT repeat('x', 60000);" * 1200
    done = check(f'psql -At -o /dev/null -c "{statements}"')
    assert (done.returncode, done.runs) == (2, 1)
    assert "more than 64 MiB of messages" in done.stderr
