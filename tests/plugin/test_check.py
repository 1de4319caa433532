"""`pytest --straybit-check` as its users meet it:
somebody else's tests on Redis, and one option.
"""

import asyncio
import json
import os
import re
import shutil
import ssl
import threading
from contextlib import suppress
from textwrap import dedent
from xml.etree import ElementTree as ET

import pytest
import redis

from straybit.apps.scan.report.files import rewrite
from straybit.engine.capture.addresses import parse_server_address
from straybit.engine.capture.link_names import link_names

SHOP = """
    import json, os
    import pytest, redis

    @pytest.fixture
    def shop():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=1)
        client.flushdb()
        return client

    def test_order(shop):
        shop.set("order:7", json.dumps({"price": 19.99, "item": "a pound of apples from the garden"}))
        assert "price" in json.loads(shop.get("order:7"))

    def test_nothing():
        pass
"""
SEALED = """
    import os, zlib
    import redis

    class CorruptOrder(Exception):
        "A checksum did not match."

    def seal(value):
        return f"{zlib.crc32(value.encode())} {value}"

    def unseal(text):
        checksum, _, value = text.partition(" ")
        if CHECKS and checksum != str(zlib.crc32(value.encode())):
            raise CorruptOrder("wrong checksum")
        return value

    CHECKS = True

    def test_order():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=1)
        client.set("order:7", seal("one apple"))
        assert unseal(client.get("order:7"))

    import pytest

    @pytest.fixture
    def straybit_integrity_errors():
        return (CorruptOrder,)
"""


@pytest.fixture(scope="module")
def certificate():
    """A certificate for this machine.

    `pytester` forgets modules that were imported after it started,
    and cryptography cannot be imported twice.
    So this has the scope that starts before it.
    """
    import trustme

    return trustme.CA().issue_cert("127.0.0.1")


@pytest.fixture
def tls(server, certificate, monkeypatch):
    """The same server behind TLS."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    certificate.configure_cert(context)

    async def pump(reader, writer):
        with suppress(OSError):
            while data := await reader.read(65_536):
                writer.write(data)
        writer.close()

    async def serve(reader, writer):
        there = await asyncio.open_connection(*server.connection_url.split("/")[2].split(":"))
        await asyncio.gather(pump(reader, there[1]), pump(there[0], writer))

    loop = asyncio.new_event_loop()
    listening = loop.run_until_complete(asyncio.start_server(serve, "127.0.0.1", 0, ssl=context))
    port = listening.sockets[0].getsockname()[1]
    monkeypatch.setenv("TLS_URL", f"rediss://127.0.0.1:{port}?ssl_cert_reqs=none")
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    yield
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    listening.close()
    loop.close()


@pytest.fixture
def check(pytester, run_pytest, server):
    """Check one file of tests, in a process of its own. The server is empty at first."""
    with redis.Redis.from_url(server.connection_url) as client:
        client.flushdb()

    def _check(source, *args, flips=20):
        pytester.makepyfile(test_shop=source)
        return run_pytest(
            "--straybit-check", f"--straybit-flips={flips}", *args, REDIS_URL=server.connection_url
        )

    return _check


@pytest.fixture(scope="module")
def shared_check(warm_pytest, tmp_path_factory, server):
    """Check one file of tests in a fresh interpreter, for several tests.

    Return the result and the folder.
    """

    def _check(source, *args):
        folder = tmp_path_factory.mktemp("shared")
        (folder / "test_shop.py").write_text(dedent(source))
        return warm_pytest.run(
            folder, "--straybit-check", *args, fresh=True, REDIS_URL=server.connection_url
        ), folder

    return _check


@pytest.fixture(scope="module")
def checked_shop(shared_check):
    """The result and the folder of a check of SHOP."""
    return shared_check(SHOP, "--straybit-flips=20", "--straybit-seed=3")


@pytest.fixture(scope="module")
def checked_sealed(shared_check):
    """The result and the folder of a check of SEALED,
    which makes a baseline and just reaches its limit.
    """
    return shared_check(
        SEALED,
        "--straybit-flips=40",
        "--straybit-baseline=baseline.json",
        "--straybit-fail-under=50",
    )


@pytest.fixture
def baseline(checked_sealed, pytester):
    """The option that names this test's own copy of the baseline of SEALED."""
    _, folder = checked_sealed
    shutil.copy(folder / "baseline.json", pytester.path)
    return "--straybit-baseline=baseline.json"


def table(result):
    """From the header to the end of the findings."""
    lines = result.stdout.lines
    return lines[lines.index("-" * 79) :][:-2]


def test_a_suite_on_redis_is_checked_without_configuration(checked_shop):
    """Connections are found, messages have names, findings don't change the exit code,
    and four files are left.
    """
    result, project = checked_shop
    assert result.ret == 0
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(
        [
            "*straybit: 1 test sends 4 messages over 127.0.0.1*(resp)",
            "straybit: flipped bits can damage any data on these servers",
            "0 of 6 values are protected. * let damage through*",
            "message * hung missed cover",
            "GET order:[*] (reply) *",
            "total *",
            "Let damage through: *",
        ]
    )
    long_lines = [line for line in table(result) if len(line) >= 80]
    assert [line.partition(":")[0] for line in long_lines] == ["Repeat the first"]
    folder = project / "straybit-out" / "check"
    run = json.loads((folder / "result.json").read_text())
    assert run["verdict"] == "met"
    assert sum(run["outcomes"].values()) == len(run["trials"]) <= 20
    values = next(one for one in run["tables"] if one["name"] == "values")
    assert values["columns"] == ["message", "value", "verdict", "flips", "noticed by"]
    assert ["GET order:* (reply)", "price", "through", 1, ""] in values["rows"]
    assert ET.parse(folder / "junit.xml").getroot().get("failures") == "0"
    assert "| total |" in (folder / "summary.md").read_text()
    page = (folder / "report.html").read_text()
    assert "<script" not in page
    assert "The messages and their dangerous bits" in page
    written = {path: path.read_bytes() for path in folder.glob("*.*")}
    rewrite(folder)
    assert {path: path.read_bytes() for path in folder.glob("*.*")} == written


WRITER = """
    import os, redis, time

    def test_order():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1)
        client.flushdb()
        client.mset({"order:7": "19.99", "written": time.time_ns()})
"""


def test_wrong_data_that_no_test_reads_is_found_in_the_state(check, pytester, server):
    """The tests pass, and the database holds something else;
    what differs anyway is ignored and counted.

    The command that repeats the finding looks at the state as well.
    """
    result = check(WRITER, f"--straybit-state={server.connection_url}", flips=60)
    text = " ".join(result.stdout.str().split())
    assert "test_order passed, and order:7 was stored incorrectly" in text
    assert "Not compared, because it differs even without a flip: written." in text
    assert "Incorrectly stored data" not in text
    summary = (pytester.path / "straybit-out" / "check" / "summary.md").read_text()
    assert (
        f"--straybit-check --straybit-state={server.connection_url} --straybit-repeat=" in summary
    )


def test_a_test_that_flips_bits_itself_is_not_repeated(check):
    """A test that uses `straybit_link` is not repeated,
    since its calls to the proxy would be flipped too.
    """
    damage = """
    def test_damage(shop, straybit_link):
        link = straybit_link(os.environ["REDIS_URL"])
        client = redis.Redis.from_url(link.url)
        with link.flip("SET order:*", field="arg2"):
            client.set("order:8", "19.99")
"""
    text = " ".join(check(SHOP + damage).stdout.str().split())
    assert "test_damage: flips bits itself, with straybit_link." in text
    assert "/proxies" not in text


def test_a_fixture_says_where_the_state_is(check):
    """The `straybit_state` fixture locates the state,
    and may depend on other fixtures such as `tmp_path`.
    """
    reader = """
    import pytest

    @pytest.fixture
    def straybit_state(tmp_path):
        return tmp_path

    def test_download(tmp_path):
        client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1)
        client.set("order:7", "19.99" * 20)
        (tmp_path / "order").write_bytes(client.get("order:7"))
"""
    result = check(WRITER + reader, "-k", "download")
    assert "test_download passed, and order was stored incorrectly" in " ".join(
        result.stdout.str().split()
    )


def test_the_same_seed_gives_the_same_table(check, checked_shop):
    """Two checks with the same seed print the same flips, counts and findings."""
    first, _ = checked_shop
    assert table(check(SHOP, "--straybit-seed=3")) == table(first)


def test_a_finding_can_be_repeated_with_its_command(check, checked_shop, pytester):
    """The command of the summary produces the same sentence, and leaves the summary alone."""
    first, project = checked_shop
    shutil.copytree(project / "straybit-out", pytester.path / "straybit-out")
    file = pytester.path / "straybit-out" / "check" / "summary.md"
    summary = file.read_text()
    sentence = next(line for line in first.stdout.lines if line.startswith("1. "))
    flip = re.search(r"--straybit-repeat=(\S+?)'?`", summary)[1]
    assert sentence in check(SHOP, f"--straybit-repeat={flip}").stdout.lines
    assert file.read_text() == summary


def test_removing_a_checksum_fails_the_baseline(check, checked_sealed, baseline):
    """Removing a checksum fails the baseline;
    renaming tests or keys, or adding unprotected values, does not.
    """
    other = """
    def test_remark():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=1)
        client.set("remark", "hello")
        assert client.get("remark")
"""
    changed = (SEALED + other).replace("test_order", "test_sealed").replace("order:7", "purchase:7")
    made, _ = checked_sealed
    assert made.ret == 0
    made.stdout.fnmatch_lines(["ok: 2 protected values are the new baseline"])
    assert check(changed, baseline, flips=1).ret == 0
    broken = check(changed.replace("CHECKS = True", "CHECKS = False"), baseline)
    assert broken.ret == 1
    broken.stdout.fnmatch_lines(
        ["FAILED: all 2 values of the baseline are still protected: *: value lets damage*"]
    )


def test_new_data_without_a_checksum_leaves_the_baseline_green(check, baseline):
    """New unprotected data does not fail the baseline,
    even if its key resembles that of protected data.
    """
    remark = """
    def test_remark():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=1)
        client.set("order:1", "hello")
        assert client.get("order:1")
"""
    assert check(SEALED + remark, baseline, flips=40).ret == 0


def test_a_baseline_whose_values_are_gone_gives_no_verdict(check, baseline):
    """A baseline whose values are all gone gives no verdict,
    since an empty comparison would always pass.
    """
    result = check(SHOP.replace("set(", "lpush(").replace("get(", "lpop("), baseline)
    assert result.ret == 2
    result.stdout.fnmatch_lines(
        ["straybit: no verdict: 2 of the 2 values of the baseline were not found*"]
    )


def test_no_baseline_is_written_if_no_value_is_protected(check, pytester):
    """No baseline is written if no value is protected, since such a gate could never fail."""
    result = check(SHOP, "--straybit-baseline=baseline.json")
    assert result.ret == 0
    result.stdout.fnmatch_lines(["ok: no baseline was written: no value is protected yet"])
    assert not (pytester.path / "baseline.json").exists()


def test_a_check_reads_inside_tls_when_asked(check, server, tls):
    """The same suite then has values, and the report says where they are open."""
    suite = SHOP.replace('["REDIS_URL"]', '["TLS_URL"]')
    result = check(suite, "--straybit-seed=2", "--straybit-tls=throwaway", flips=6)
    result.stdout.fnmatch_lines(["*open where TLS ends*", "*GET *"])
    result.stdout.no_fnmatch_line("*encrypted*")


def test_with_tls_every_flip_is_noticed(check, server, tls):
    """TLS notices every flip, although the driver reconnects silently and the test passes."""
    result = check(SHOP.replace('["REDIS_URL"]', '["TLS_URL"]'), "--straybit-seed=2", flips=30)
    total = next(line for line in result.stdout.lines if line.startswith("total"))
    assert total.endswith("100%")
    assert total.split()[1] == total.split()[2], "by a check"
    result.stdout.fnmatch_lines(
        ["No value could be read. * flips in encrypted data were detected."]
    )
    result.stdout.fnmatch_lines(["Not read on *: it is encrypted with TLS.*"])


def test_what_a_test_leaves_behind_is_compared(check, server):
    """A wrong order in the database is a finding, although the test passes."""
    result = check(SHOP, f"--straybit-state={server.connection_url}", flips=60)
    assert result.ret == 0
    assert "test_order passed, and order:7 was stored incorrectly" in " ".join(
        map(str.strip, result.stdout.lines)
    )


def test_a_state_that_cannot_be_read_is_one_line(check):
    """A state that cannot be read is reported in one line, and there is no verdict."""
    result = check(SHOP, "--straybit-state=echo no such table >&2; exit 3")
    assert result.ret == 2
    result.stdout.fnmatch_lines(
        ["straybit: no verdict: cannot read the state from *no such table*"]
    )


def test_a_control_changes_nothing_and_has_no_effect(check):
    """Control repetitions, which only omit the flip itself, all pass."""
    result = check(
        SHOP, "--straybit-control=yes", flips=int(os.environ.get("STRAYBIT_CONTROLS", "40"))
    )
    total = next(line for line in result.stdout.lines if line.startswith("total"))
    flips, *others, passed, _ = total.split()[1:]
    assert flips == passed
    assert {*others} == {"0"}


def test_ctrl_c_keeps_the_results_so_far(check, pytester):
    """After Ctrl-C, the table shows the flips so far, and the exit code is pytest's own."""
    interrupts = """
    import signal

    @pytest.fixture(autouse=True)
    def ctrl_c_in_the_twentieth_run():
        with open("pids", "a+") as file:
            print(os.getpid(), file=file)
            file.seek(0)
            pids = file.read().split()
        if len(pids) == 20:
            os.kill(int(pids[0]), signal.SIGINT)  # the first run is in pytest's own process
"""
    result = check(SHOP + interrupts, flips=100_000)
    assert result.ret == 2
    result.stdout.fnmatch_lines(["*values are protected*", "total *", "*KeyboardInterrupt*"])
    run = rewrite(pytester.path / "straybit-out" / "check")
    assert run.reasons == ("the run was interrupted",)
    assert run.trials


@pytest.mark.parametrize(
    ("reaction", "column"),
    [
        ("while True: signal.pause()", "hung"),
        ("os.kill(os.getpid(), signal.SIGKILL)", "luck"),
        ("wait_for_ever(client)", "hung"),
    ],
)
def test_a_repetition_that_hangs_or_dies_does_not_end_the_check(
    check, pytester, server, reaction, column
):
    """After a repetition hangs or dies, the next runs in a new process,
    unless closing connections ended it.
    """
    link = next(link_names(*parse_server_address(server.connection_url)))
    result = check(
        f"""
        import os, signal, time
        import redis

        def wait_for_ever(client):
            try:
                client.blpop("nothing")
            finally:
                open("ended", "w").close()

        def test_order():
            with redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True) as client:
                client.set("order:7", "an apple")
                if client.get("order:7") != "an apple":
                    {reaction}
        """,
        f"--straybit-repeat=2/{link}/down/reply=GET+order:@/0/value/0",
    )
    assert result.ret == 0
    header = next(line for line in result.stdout.lines if line.startswith("message"))
    total = next(line for line in result.stdout.lines if line.startswith("total"))
    assert int(dict(zip(header.split(), total.split(), strict=True))[column]) > 0
    assert (pytester.path / "ended").exists() == ("wait" in reaction)


def test_a_test_that_a_flip_broke_for_good_is_dropped(check):
    """A test that fails even in a new process after a flip is dropped and reported,
    and the others continue.
    """
    result = check(
        """
        import os, redis

        client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1)

        def test_members():
            client.sadd("members", "ann")
            assert client.scard("members") == 1

        def test_order():
            client.set("order:7", "an apple")
        """,
        flips=60,
    )
    text = " ".join(result.stdout.str().split())
    assert (
        "test_members: no longer passes without a flip, even in a new process; a flip may have left"
        in text
    )
    flips = {
        line.split("  ")[0]: int(line[36:].split()[0])
        for line in table(result)
        if line[:4] in ("SADD", "SET ")
    }
    assert flips["SADD members"] < flips["SET order:*"]


def test_only_links_to_the_named_servers_are_flipped_on(check, server, tls):
    """`--straybit-link` limits flips to the named server,
    and an unused server is a one-line error.
    """
    both = (
        SHOP
        + """
    def test_other_server():
        redis.Redis.from_url(os.environ["TLS_URL"], socket_timeout=1).get("order:7")
"""
    )
    result = check(both, f"--straybit-link={server.connection_url}", flips=10)
    result.stdout.fnmatch_lines(["straybit: 1 test sends 4 messages over 127.0.0.1*(resp)"])
    result = check(both, "--straybit-link=127.0.0.1:1")
    assert result.ret == 2
    result.stdout.fnmatch_lines(
        ["straybit: no verdict: no test connects to 127.0.0.1:1; tests use 127.0.0.1:*, 127*"]
    )


def test_a_limit_counts_protected_values(check, checked_sealed):
    """`--straybit-fail-under` counts values:
    the stored and returned order are protected, its two keys are not.
    """
    result = check(SEALED, "--straybit-fail-under=60", flips=40)
    assert result.ret == 1
    result.stdout.fnmatch_lines(
        ["FAILED: at least 60% of the values are protected: 2 of 4 are, which is 50%; *"]
    )
    reached, _ = checked_sealed
    assert reached.ret == 0
    reached.stdout.fnmatch_lines(["ok: at least 50% of the values are protected: *"])


def test_a_handful_of_flips_is_too_few_for_a_limit(check):
    """With too few flips, `--straybit-fail-under` gives no verdict, whatever they show."""
    result = check(SEALED, "--straybit-fail-under=1", flips=1)
    assert result.ret == 2
    result.stdout.fnmatch_lines(
        ["straybit: no verdict: only ? of 4 values were tried often enough, too few for a limit; *"]
    )


def test_workers_of_xdist_check_their_own_tests(check, server):
    """The controller adds up their results;
    state that workers share is not compared, as each sees all changes.
    """
    result = check(SHOP, "-n2", f"--straybit-state={server.connection_url}")
    assert result.ret == 0
    result.stdout.fnmatch_lines(
        [
            "0 of 6 values are protected. *",
            "total *",
            "- Incorrectly stored data is only detected if*",
        ]
    )


@pytest.mark.parametrize(
    ("option", "says"),
    [
        ("time=0.0000001s", "time ran out before the first flip; allow more with --straybit-time"),
        (
            "repeat=2/a:1/down/reply=GET+x/0/value/0",
            "no test sends the message that --straybit-repeat names",
        ),
    ],
)
def test_options_that_leave_nothing_to_do_are_named(check, option, says):
    """If an option leaves nothing to check, the message blames the option and not the tests."""
    result = check(SHOP, f"--straybit-{option}")
    assert result.ret == 2
    result.stdout.fnmatch_lines([f"straybit: no verdict: {says}"])


@pytest.mark.parametrize(
    ("source", "says"),
    [
        ("", "there are no tests to run"),
        ("def test_alone(): pass", "no test made a TCP connection in this process; for C drivers*"),
        (
            "def test_broken(): assert False\ndef test_alone(): pass",
            (
                "failing tests cannot be repeated, "
                "and no other test made a TCP connection in this process; for C drivers*"
            ),
        ),
        ("def test_broken(): assert False", "all tests fail; only passing tests can be repeated"),
        (
            """
            import socket
            def test_unix(tmp_path):
                with socket.socket(socket.AF_UNIX) as one, socket.socket(socket.AF_UNIX) as other:
                    one.bind("here"); one.listen(); other.connect("here")
            """,
            "tests use the Unix socket here; only TCP connections can be checked",
        ),
        (
            """
            import socket
            def test_udp():
                with socket.socket(type=socket.SOCK_DGRAM) as one, socket.socket(type=socket.SOCK_DGRAM) as other:
                    one.bind(("127.0.0.1", 0))
                    other.sendto(b"hello", one.getsockname())
            """,
            "tests use 127.0.0.1:* over UDP; only TCP connections can be checked",
        ),
        (
            """
            import os, redis
            def test_ping():
                assert redis.Redis.from_url(os.environ["REDIS_URL"]).ping()
            """,
            "no message has a value to flip, such as an argument, a column or a body",
        ),
        (
            """
            import os, random, redis
            def test_changes():
                redis.Redis.from_url(os.environ["REDIS_URL"]).incr("runs")
                assert int(redis.Redis.from_url(os.environ["REDIS_URL"]).get("runs")) == 1
            """,
            "no test could be repeated; *::test_changes does not pass every time: AssertionError*",
        ),
    ],
)
def test_without_a_verdict_one_line_says_why(check, source, says):
    """Without a verdict, one line gives the reason and the exit code is 2."""
    result = check(source)
    assert result.ret == 2
    result.stdout.fnmatch_lines([f"straybit: no verdict: {says}"])


@pytest.mark.parametrize(
    ("option", "says"),
    [
        ("time=soon", "--straybit-time 'soon' is not a duration, such as *"),
        ("fail-under=most", "--straybit-fail-under 'most' is not a percentage from 0 to 100*"),
        (
            "through=NO_SUCH",
            "the environment variable NO_SUCH is not set; set it to the server's address",
        ),
        ("repeat=x", "--straybit-repeat: flip id 'x' has schema 'x'*"),
        ("report=/dev/null", "--straybit-report: cannot create the folder /dev/null: File exists"),
        ("control=on", "--straybit-control 'on' is neither yes nor no"),
    ],
)
def test_a_wrong_option_is_one_clear_line(check, option, says):
    """An invalid option is a one-line usage error, raised before any test runs."""
    result = check(SHOP, f"--straybit-{option}")
    assert result.ret == 4
    result.stderr.fnmatch_lines([f"ERROR: straybit: {says}"])


def test_an_option_of_the_check_needs_straybit_check(pytester, run_pytest):
    """A check option needs `--straybit-check` on the command line,
    but not in a configuration file.
    """
    pytester.makepyfile("def test_alone(): pass")
    pytester.makeini(
        "[pytest]\nstraybit_time = 5s\naddopts = --straybit-seed=1 --straybit-may-damage=db"
    )
    assert run_pytest().ret == 0
    result = run_pytest("--straybit-flips=20")
    assert result.ret == 4
    result.stderr.fnmatch_lines(["ERROR: --straybit-flips needs --straybit-check"])


INI = """
[pytest]
straybit_check = true
straybit_flips = 4
straybit_fail_under = 0.9
straybit_through =
    REDIS_URL
    OTHER_URL
"""
TOML = """
straybit_check = true
straybit_flips = 4
straybit_time = 90
straybit_seed = 5
straybit_control = false
filterwarnings = ["error::pytest.PytestDeprecationWarning"]
straybit_fail_under = 0.9
straybit_through = ["REDIS_URL", "OTHER_URL"]
"""
NEEDS_PYTEST_9 = pytest.mark.skipif(pytest.version_tuple < (9,), reason="pytest 9 added this table")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        pytest.param("pytest.ini", INI, id="ini"),
        pytest.param("pyproject.toml", f"[tool.pytest.ini_options]{TOML}", id="ini_options"),
        pytest.param("pyproject.toml", f"[tool.pytest]{TOML}", id="toml", marks=NEEDS_PYTEST_9),
        pytest.param("pytest.toml", f"[pytest]{TOML}", id="pytest.toml", marks=NEEDS_PYTEST_9),
    ],
)
def test_a_check_is_configured_in_a_file(pytester, run_pytest, server, name, content):
    """Booleans, numbers and lists work in each kind of configuration file."""
    (pytester.path / name).write_text(content)
    redirected = f"""
    def test_variables():
        assert {server.connection_url!r} not in (os.environ["REDIS_URL"], os.environ["OTHER_URL"])
"""
    pytester.makepyfile(test_shop=SHOP + redirected)
    result = run_pytest(REDIS_URL=server.connection_url, OTHER_URL=server.connection_url)
    result.assert_outcomes(passed=3)
    assert result.ret in (1, 2), "the limit is missed, or four flips are too few for it"
    result.stdout.fnmatch_lines(
        [
            "straybit: 4 flips in *",
            "straybit: warning: --straybit-fail-under 0.9 is ambiguous and was read as 90%*",
        ]
    )


@pytest.mark.parametrize("option", ["--fixtures", "--override-ini=straybit_check=false"])
def test_a_configured_check_can_be_left_out(pytester, run_pytest, option):
    """A run that only lists something, or that overrides the setting, checks nothing."""
    pytester.makepyfile("def test_alone(): pass")
    pytester.makeini("[pytest]\nstraybit_check = true")
    assert run_pytest(option).ret == 0
    assert not (pytester.path / "straybit-out").exists()


PROGRAM = r"""
    import os, socket

    host, port = os.environ["REDIS_URL"].split("/")[2].split(":")
    with socket.socket() as link:
        link.connect((host, int(port)))
        link.sendall(b"*3\r\n$3\r\nSET\r\n$7\r\norder:7\r\n$5\r\n19.99\r\n")
        print(link.recv(99).decode().strip())
"""


def test_other_programs_are_followed_through_an_environment_variable(check, pytester):
    """A subprocess, whose sockets are not redirected,
    is checked through an environment variable.
    """
    pytester.makepyfile(program=PROGRAM)
    result = check(
        """
        import subprocess, sys

        def test_program():
            assert subprocess.check_output([sys.executable, "-IS", "program.py"]) == b"+OK\\n"
        """,
        "--straybit-through=REDIS_URL",
        flips=5,
    )
    assert result.ret == 0
    result.stdout.fnmatch_lines(
        ["0 of 2 values are protected. 2 let damage through.", "SET order:[*] *"]
    )


def test_nothing_is_checked_when_tests_are_only_listed(check):
    """`--collect-only`, which editors use, succeeds without running the check."""
    result = check(SHOP, "--collect-only")
    assert result.ret == 0
    result.stdout.no_fnmatch_line("*no verdict*")


def test_without_the_option_the_check_is_not_imported(pytester, run_pytest):
    """Without the option, only the check's options are imported,
    so other pytest runs pay almost nothing.
    """
    pytester.makepyfile("""
        import sys

        def test_modules():
            assert [name for name in sys.modules if name.startswith("straybit.apps.scan.")] == ["straybit.apps.scan.pytest", "straybit.apps.scan.pytest.options"]
    """)
    run_pytest(fresh=True).assert_outcomes(passed=1)


RANDOM_PRICE = """
    import json, os, secrets, uuid
    import redis

    def test_order():
        client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1)
        price = f"{10 + secrets.randbelow(9000)}.{secrets.randbelow(100):02}"
        client.set("order:7", json.dumps({"id": str(uuid.uuid4()), "price": price}))
        assert json.loads(client.get("order:7"))["price"] == price
"""


def test_a_random_price_is_flipped_and_the_finding_can_be_repeated(check, pytester):
    """The generated id beside it is left alone."""
    result = check(RANDOM_PRICE)
    summary = " ".join(result.stdout.str().split())
    assert "price in GET order:* (reply)" in summary
    assert "id in GET order:*, id in SET order:*." in summary
    trials = json.loads(next(pytester.path.rglob("result.json")).read_text())["trials"]
    finding = next(trial for trial in trials if "path=" in trial["flips"][0])
    assert finding["outcome"] == "SILENT"
    assert re.search(r"\d\.\d\d instead of \d+\.\d\d", finding["why"])
    repeated = check(RANDOM_PRICE, f"--straybit-repeat={finding['flips'][0]}")
    repeated.stdout.fnmatch_lines(["0 of 1 value is protected. 1 lets damage through."])


def test_a_checksum_protects_a_random_price(check, pytester):
    """The checksum is traced although the bit is chosen while the test runs."""
    pytester.makepyfile(
        seals="""
        import json, zlib

        def seal(price):
            return json.dumps({"price": price, "crc": zlib.crc32(price.encode())})

        def unseal(text):
            order = json.loads(text)
            if order["crc"] != zlib.crc32(order["price"].encode()):
                raise ValueError("try again")
            return order["price"]
        """
    )
    source = """
        import os, secrets
        import redis
        from seals import seal, unseal

        def test_order():
            client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=1)
            price = f"{10 + secrets.randbelow(9000)}.{secrets.randbelow(100):02}"
            client.set("order:7", seal(price))
            assert unseal(client.get("order:7")) == price
    """
    check(source)
    tables = json.loads(next(pytester.path.rglob("result.json")).read_text())["tables"]
    rows = next(table["rows"] for table in tables if table["name"] == "values")
    assert [row[2] for row in rows if row[1] == "price"] == ["protected", "protected"]


def test_a_baseline_is_not_deleted_with_the_last_report(check, checked_sealed, pytester):
    """It has the name of a report, and lies in the folder for reports."""
    original = checked_sealed[1] / "baseline.json"
    copy = shutil.copy(original, pytester.mkdir("out") / "result.json")
    result = check(SEALED, "--straybit-report=out", "--straybit-baseline=out/result.json")
    assert (result.ret, copy.read_text()) == (pytest.ExitCode.USAGE_ERROR, original.read_text())


def test_a_full_disk_gives_no_verdict(check, pytester):
    """The user gets a sentence instead of pytest's internal error."""
    pytester.makeconftest(
        """
        import errno
        from straybit.journal.file import Journal

        def refuse(*_):
            raise OSError(errno.ENOSPC, "No space left on device")

        Journal.write = refuse
        """
    )
    result = check(SHOP)
    assert result.ret == 2
    result.stdout.fnmatch_lines(["straybit: no verdict: the disk is full, *"])
