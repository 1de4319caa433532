"""A command as the subject of a check, and `straybit check` as people call it."""

from __future__ import annotations

import re
import sys
import time
from types import SimpleNamespace

import pytest

from straybit.apps.scan.command.ignore import suggest_patterns
from straybit.engine.capture.addresses import addresses_of, parse_server_address, with_address
from straybit.engine.experiment.command import CommandRunner
from straybit.engine.experiment.command_output import BaselineOutput, Output, compare

TABLE = " id | name\n----+-----\n  1 | ann\n"
MODEL = BaselineOutput.of([Output(0, TABLE)])
PROGRESS = BaselineOutput.of([Output(0, TABLE, ("12% done",)), Output(0, TABLE, ("7% done",))])


@pytest.fixture(autouse=True)
def no_wait_for_the_next_second(monkeypatch):
    """No command here prints the time."""
    clock = SimpleNamespace(time=time.time, monotonic=time.monotonic, sleep=lambda _: None)
    monkeypatch.setattr("straybit.engine.experiment.command.time", clock)


def runner(code, **options):
    """A runner of a Python program."""
    return CommandRunner([sys.executable, "-S", "-c", code], **options)


@pytest.mark.parametrize(
    ("output", "what", "notices"),
    [
        (Output(0, TABLE), None, None),
        (
            Output(2, "", ("psql: error: no", "good")),
            "ended with exit code 2: psql: error: no",
            True,
        ),
        (
            Output(0, TABLE.replace("1 | ann", "11 | ann")),
            "printed '  11 | ann' instead of '  1 | ann'",
            False,
        ),
        (Output(0, " id | name\n----+-----\n"), "printed '' instead of '  1 | ann'", False),
        (
            Output(0, TABLE, ("warning: checksum mismatch",)),
            "reported 'warning: checksum mismatch'",
            True,
        ),
        (Output(0, "", ("cannot read row 1", "")), "reported 'cannot read row 1'", True),
    ],
)
def test_a_run_is_compared_with_unharmed_runs(output, what, notices):
    """A run is compared by exit code first, then by error messages, then by output."""
    failure = compare(MODEL, output)
    assert (failure and failure.what, failure and failure.notices) == (what, notices)


def test_a_usual_warning_that_quotes_the_damage_is_no_error_message():
    """A usual warning that quotes the damaged value is not an error,
    or every flip would count as noticed.
    """
    usual = BaselineOutput.of([Output(0, "apples", ("warning: apples are old", ""))])
    assert compare(usual, Output(0, "arples", ("warning: arples are old", ""))).silent


def test_anything_that_a_quiet_command_says_is_an_error_message():
    """If a command is usually quiet, any text on standard error is an error message,
    in any language.
    """
    usual = BaselineOutput.of([runner("")._run(10, pytest.fail)])
    assert compare(usual, Output(0, "", ("Zeile 7 ist kaputt", ""))).notices


def test_progress_is_no_error_message():
    """Progress output on standard error, as from wget and mysqldump, is not an error message."""
    assert compare(PROGRESS, Output(0, TABLE, ("99% done", "saved 'a'"))) is None
    assert compare(PROGRESS, Output(0, TABLE, ("99% done", "Error: short read"))).notices


@pytest.mark.parametrize(
    "errors",
    [
        ("ERROR: corrupted on transfer: sha256 differs", "ERROR: 1 file failed"),
        (
            "get.js:4",
            "    throw new Error('checksum mismatch')",
            "",
            "Error: checksum mismatch",
            "Node.js v20.20.2",
        ),
        ("javax.net.ssl.SSLException: bad_record_mac", "\tat a.B.c(B.java:7)", "\t... 7 more"),
    ],
)
def test_a_checksum_is_recognised_anywhere_on_standard_error(errors):
    """A checksum error is recognised on any line,
    since the last is often a summary, version or traceback.
    """
    assert compare(MODEL, Output(1, "", errors)).by_check


@pytest.mark.parametrize(
    "errors",
    [
        (
            "Traceback (most recent call last):",
            '  File "shop.py", line 4, in load',
            '    require(is_intact, "checksum mismatch") and require(price < 25, "too high")',
            "ValueError: too high",
        ),
        ("get.js:4", "must(ok, 'checksum mismatch'); must(cheap)", "    ^", "Error: too high"),
        ("+ verify --or-say 'checksum mismatch'", "too high"),
        ("CalledProcessError: Command 'buy || echo checksum mismatch' returned 1",),
    ],
)
def test_quoted_source_code_is_no_failed_check(errors):
    """Tracebacks and shells quote code that has the message of a check which did not fail."""
    assert not compare(MODEL, Output(1, "", errors)).by_check


def test_a_failed_check_that_baseline_runs_also_report_does_not_count():
    """The routine warning looks new, because it quotes the damaged value."""
    baseline = BaselineOutput.of([Output(0, "", ("old checksum mismatch for apples",))])
    errors = ("old checksum mismatch for arples", "error: no such product")
    assert not compare(baseline, Output(1, "", errors)).by_check


@pytest.mark.parametrize(
    ("line", "notices"), [("shop: bad seal", True), ("got 3, want 1", False), ("", False)]
)
def test_an_error_is_no_wrong_data_although_the_runner_of_tests_is_unknown(line, notices):
    """With an unknown test runner, an error counts as noticed,
    since the product's check may have raised it.
    """
    assert compare(MODEL, Output(1, "", (line,)), is_test=True).notices is notices


def test_only_the_exit_code_of_tests_matters():
    """Only the exit code of tests is compared,
    and a failed comparison in a test does not count as noticed.
    """
    assert compare(MODEL, Output(0, "ok  \tshop\t0.213s"), is_test=True) is None
    failure = compare(
        MODEL,
        Output(1, "--- FAIL: TestPrice (0.00s)\n    shop_test.go:4: got 3, want 1"),
        is_test=True,
    )
    assert (failure.what, failure.notices) == ("TestPrice failed: got 3, want 1", False)


@pytest.mark.parametrize(
    ("was", "now", "pattern"),
    [
        ("19.99 at 08:41:59 UTC", "19.99 at 08:42:01 UTC", r"at \d+:\d+:\d+"),
        ("took 12 ms  ---", "took 7 ms -----", r"^took \d+ ms\s*-+$"),
        ("12", "7", r"^\d+$"),
        ("id fe3a done", "id 07bc done", r"^id \S*"),
        ("a b", "a b c", r" b\s*\S*$"),
        ("ok  \tshop\t0.12s", "ok  \tshop\t0.7s", r"shop\s+\d+\.\d+s$"),
        ("a\nb", "a\nretry 3\nb", r"^retry \d+\n?"),
    ],
)
def test_the_suggested_pattern_removes_what_changes_and_little_else(was, now, pattern):
    """The suggested pattern removes what varies but not the checked values,
    and has no tab, which looks like spaces.
    """
    (found,) = suggest_patterns(was, now)
    one, other = (re.sub(found, "", text, flags=re.MULTILINE) for text in (was, now))
    assert one == other
    assert found == pattern


def test_what_changes_is_ignored_and_the_rest_is_compared():
    """A number that varies between runs is ignored, while a value next to it is still compared."""
    noisy = runner(
        "import os, sys; print('done in', os.getpid(), 'ms:', sys.stdin.read() or 19.99)"
    )
    for _ in range(4):
        noisy.prepare("it")
        assert noisy.call(10, pytest.fail) is None
    assert noisy.printed.ignored == ("output (done in ... ms: 19.99)",)
    noisy.command[-1] = noisy.command[-1].replace("19.99", "39.99")
    assert "39.99" in noisy.call(10, pytest.fail).what


def test_what_is_to_be_ignored_is_ignored_in_files_as_well(tmp_path):
    """The option names a part of the result, wherever the command writes it."""
    out = tmp_path / "out"
    one = runner(
        f"open({str(out / 'a')!r}, 'x').write('19.99 at 12')",
        folder=out,
        ignore=[re.compile(r" at \d+")],
    )
    one.prepare("it")
    assert one.call(10, pytest.fail) is None
    assert one.state()["a"] == "19.99"


def test_a_line_end_that_became_another_character_is_seen():
    """One flipped bit turns a line feed into a vertical tab,
    at which Python splits lines as well.
    """
    outputs = [runner(f"print('a{end}b')")._run(10, pytest.fail) for end in (r"\n", r"\x0b")]
    assert compare(BaselineOutput.of(outputs[:1]), outputs[1]) is not None


def test_output_beyond_what_is_kept_is_compared_as_well():
    """Output beyond the limit is compared by its digest."""
    one, other = (runner(f"print('aaaa{end}')", max_output=4)._run(10, pytest.fail) for end in "bc")
    assert one.text.startswith("aaaa\nthe rest has SHA-256 ")
    assert compare(BaselineOutput.of([one]), one) is None
    assert compare(BaselineOutput.of([one]), other) is not None


def test_a_folder_that_a_flip_closed_is_emptied_as_well(tmp_path):
    """The output folder is emptied even if a flipped mode made a subfolder inaccessible."""
    out = tmp_path / "out"
    one = runner(
        f"import os; os.makedirs({str(out / 'a' / 'b')!r}); os.chmod({str(out / 'a')!r}, 0)",
        folder=out,
    )
    for _ in range(2):
        one.prepare("it")
        assert one.call(10, pytest.fail) is None


def test_what_a_link_in_the_folder_leads_to_is_left_alone(tmp_path):
    """Emptying the folder removes symbolic links without touching their targets."""
    (tmp_path / "other").mkdir(mode=0o755)
    (tmp_path / "other" / "file").touch()
    one = runner("", folder=tmp_path / "out")
    (tmp_path / "out").mkdir()
    (tmp_path / "out" / "link").symlink_to(tmp_path / "other")
    one.prepare("it")
    assert not (tmp_path / "out" / "link").is_symlink()
    assert (tmp_path / "other" / "file").exists()
    assert (tmp_path / "other").stat().st_mode & 0o777 == 0o755


def test_a_command_that_goes_on_is_killed_with_all_it_started():
    """A command that does not end has its connections closed,
    and is then killed with its children.
    """
    cut = []
    code = "import signal, subprocess; subprocess.Popen(['sleep', '1000']); signal.pause()"
    slow = runner(code, patience_s=0.1, grace_s=0)
    assert slow.call(0.5, lambda: cut.append("once")).what == "did not exit"
    assert cut == ["once"]


def test_a_command_may_take_as_long_as_its_own_timeout(tmp_path):
    """The first one that takes too long shows how long that is.

    If it does not end, the next ones get no time.
    """
    wait = tmp_path / "wait"
    code = f"import os, time; time.sleep(3600 if os.path.exists({str(wait)!r}) else 0)"
    one = runner(code, patience_s=0.1, spare_s=0, grace_s=0)
    for _ in range(3):
        one.prepare("it")
        assert one.call(60, pytest.fail) is None
    wait.touch()
    for _ in range(2):
        one.prepare("it")
        assert one.call(60, lambda: None).what == "did not exit"
    slow = runner("import signal; signal.pause()", patience_s=60, spare_s=0, grace_s=0)
    slow._run_count = 9
    slow._baseline = BaselineOutput.of([Output(0)])
    slow.command = [sys.executable, "-c", "import sys; sys.exit('timed out')"]
    assert slow.call(60, pytest.fail).what == "ended with exit code 1: timed out"
    assert slow.limit_s > 0


def test_the_folder_is_empty_before_each_run(tmp_path):
    """The folder is emptied before each run, so that one run's files cannot help the next."""
    one = runner(f"open({str(tmp_path / 'out' / 'a')!r}, 'x').write('1')", folder=tmp_path / "out")
    for _ in range(2):
        one.prepare("it")
        assert one.call(10, pytest.fail) is None
        assert one.state()["a"] == "1"


@pytest.mark.parametrize(
    ("text", "address", "led"),
    [
        ("db:5432", ("db", 5432), "127.0.0.1:9"),
        (
            "postgresql+psycopg://me:pa:ss@db/shop?x=1",
            ("db", 5432),
            "postgresql+psycopg://me:pa:ss@127.0.0.1:9/shop?x=1",
        ),
        ("redis://[::1]:7000/0", ("::1", 7000), "redis://127.0.0.1:9/0"),
        ("http://example.org", ("example.org", 80), "http://127.0.0.1:9"),
        (
            "jdbc:postgresql://db:25432/shop?user=me",
            ("db", 25432),
            "jdbc:postgresql://127.0.0.1:9/shop?user=me",
        ),
        ("r2dbc:mysql://db/shop", ("db", 3306), "r2dbc:mysql://127.0.0.1:9/shop"),
        (
            "jdbc:sqlserver://db:1433;databaseName=x",
            ("db", 1433),
            "jdbc:sqlserver://127.0.0.1:9;databaseName=x",
        ),
        ("host=db port=25432 dbname=shop", ("db", 25432), "host=127.0.0.1 port=9 dbname=shop"),
        ("host='db' dbname=shop", ("db", 5432), "host='127.0.0.1' dbname=shop port=9"),
        ("me:s3@cret@tcp(db:23306)/shop", ("db", 23306), "me:s3@cret@tcp(127.0.0.1:9)/shop"),
        ("Server=db;Port=23306;Pwd=x", ("db", 23306), "Server=127.0.0.1;Port=9;Pwd=x"),
        ("redis://:p@ss@db/0", ("db", 6379), "redis://:p@ss@127.0.0.1:9/0"),
        ("Host=db:25432;Database=shop", ("db", 25432), "Host=127.0.0.1:9;Database=shop"),
        ("host=::1 port=25432", ("::1", 25432), "host=127.0.0.1 port=9"),
        ("Server=tcp:db,1433;Database=shop", ("db", 1433), "Server=tcp:127.0.0.1,9;Database=shop"),
    ],
)
def test_an_address_in_a_setting_is_replaced(text, address, led):
    """Replacing the address in a setting keeps the text around it."""
    assert parse_server_address(text) == address
    assert with_address(text, ("127.0.0.1", 9)) == led


@pytest.mark.parametrize(
    "text",
    [
        "",
        "db",
        "postgresql:///shop",
        "mongodb://a:secret@one:1,two:2/x",
        "db:99999",
        "me:secret@db",
        "postgres://me:a/secret@db/shop",
        "host=/var/run/postgresql password=secret",
        "host=one,two port=1,2 password=secret",
        "Server=db;Database=shop;Pwd=secret",
    ],
)
def test_a_setting_without_one_address_is_refused(text):
    """A setting without exactly one address is refused, and the error omits the password."""
    with pytest.raises(ValueError, match="neither HOST:PORT nor a URL") as caught:
        parse_server_address(text)
    assert "secret" not in str(caught.value)


def test_a_host_and_a_port_may_have_settings_of_their_own():
    """The host and the port may be in separate variables, such as PGHOST and PGPORT."""
    environment = {"PGHOST": "db", "PGPORT": "25432", "CACHE_URL": "redis://cache"}
    found = addresses_of(environment, environment)
    assert found == {"PGHOST": ("db", 25432), "PGPORT": ("db", 25432), "CACHE_URL": ("cache", 6379)}
    assert [with_address(text, ("127.0.0.1", 9)) for text in ("db", "25432")] == ["127.0.0.1", "9"]
    with pytest.raises(ValueError, match="PGHOST has no port"):
        addresses_of(["PGHOST"], environment)
