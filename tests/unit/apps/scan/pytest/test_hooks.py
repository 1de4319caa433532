"""What `pytest --straybit-check` concludes, with a fake network and fake test processes."""

from contextlib import suppress
from types import SimpleNamespace

import msgspec
import pytest
from check_samples import LINK, exchange, reply, sent

from straybit.apps.scan.observation import CallTrace
from straybit.apps.scan.pytest import plugin, run, steps
from straybit.apps.scan.pytest.network import NETWORK
from straybit.apps.scan.pytest.options import CHECK_OPTIONS, SEED, dest
from straybit.apps.scan.tracing.digests import ChecksumWatch
from straybit.engine.experiment.runner import Failure
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction, Field

KNOWN = exchange(reply("GET order:7"))
UNKNOWN = exchange(
    *(
        msgspec.structs.replace(
            one, wire="turns", kind="data", fields=(Field("payload", 0, 5),), turn=turn
        )
        for turn, one in enumerate((sent("data", b"price"), reply("data")))
    )
)


def nothing(*_, **__):
    """Do nothing."""


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Calls the hooks for one test that has this traffic;
    returns the plugin, the exit code and the summary.
    """
    usual = {dest(name): default for name, default, _ in CHECK_OPTIONS} | {"straybit_report": "out"}

    def _check(traffic, *, failure=None, forbidden=(), workers=(), is_worker=False, **options):
        receipt = Receipt(link=LINK, direction=Direction.DOWN, sent=0.0, delivered=0.0)
        links = SimpleNamespace(
            exchange=lambda _: traffic,
            receipt=lambda: receipt,
            names=nothing,
            arm=nothing,
            cut=nothing,
            read_as_unknown=nothing,
        )
        network = SimpleNamespace(
            links=links, forbidden=dict.fromkeys(forbidden), forbid=nothing, seal=nothing
        )
        runner = SimpleNamespace(prepare=lambda _: failure, seen=CallTrace)
        runner.call = runner.state = runner.finish = runner.watch = runner.close = nothing
        monkeypatch.setattr(run, "TestRunner", lambda *_: runner)
        given = {f"straybit_{name}": value for name, value in options.items()}
        config = SimpleNamespace(
            stash={SEED: 0, NETWORK: network},
            rootpath=tmp_path,
            known_args_namespace=SimpleNamespace(**given),
            invocation_params=SimpleNamespace(
                args=[f"--straybit-{name}={value}" for name, value in options.items()]
            ),
            getini=usual.get,
            getoption=lambda name: True,
            pluginmanager=SimpleNamespace(getplugin=nothing),
        )
        if is_worker:
            config.workerinput, config.workeroutput = {"workerid": "gw0", "workercount": 2}, {}
        hooks, session, lines = (
            plugin.CheckPlugin(config),
            SimpleNamespace(items=[], exitstatus=0),
            [],
        )
        if traffic is not None:
            for wrapper in (
                hooks.pytest_runtest_call(SimpleNamespace(nodeid="t")),
                hooks.pytest_runtestloop(session),
            ):
                next(wrapper)
                with suppress(StopIteration):
                    next(wrapper)
        for worker in workers:
            hooks.pytest_testnodedown(worker.config)
        hooks.pytest_sessionfinish(session)
        hooks.pytest_terminal_summary(SimpleNamespace(section=nothing, write_line=lines.append))
        return SimpleNamespace(config=config, code=session.exitstatus, text=" ".join(lines))

    return _check


def test_a_flip_in_an_unknown_protocol_can_be_repeated(check):
    """The command in the report runs a single test, which is too few to recognise logins."""
    assert "run more tests" in check(UNKNOWN).text
    assert (
        "returned 39.99 instead of 19.99"
        in check(UNKNOWN, repeat=f"2/{LINK}/down/data/0/payload/1").text
    )


def test_a_server_that_needs_permission_is_named(check):
    """If tests cannot be repeated because their server is on another machine,
    the summary names the option.
    """
    done = check(KNOWN, failure=Failure(what="ConnectionError"), forbidden=["db:6379"])
    assert done.code == 2
    assert "allow it with --straybit-may-damage=db" in done.text


def test_a_worker_with_nothing_to_flip_leaves_the_verdict_to_the_others(check):
    """The verdict does not depend on how xdist distributes the tests."""
    idle, busy = check(UNKNOWN, is_worker=True), check(KNOWN, is_worker=True)
    assert check(None, workers=[idle, busy]).code == 0
    assert "run more tests" in check(None, workers=[idle]).text


def test_a_run_that_stops_early_says_so(check):
    """After a failure with -x, tests have run, but the check has not."""
    assert "pytest stopped before the check began" in check(None).text


def test_the_files_have_no_password_from_the_command_line(check, tmp_path):
    """The options are shown in the report, which CI publishes, without their passwords."""
    check(KNOWN, state="redis://:s3cret@db/0")
    files = [path.read_text() for path in (tmp_path / "out").iterdir()]
    assert any("redis://:***@db/0" in text for text in files)
    assert not any("s3cret" in text for text in files)


def test_a_single_integrity_error_needs_no_tuple(request, monkeypatch):
    """`straybit_integrity_errors` may return one class, as `except` takes it."""

    class TornError(Exception):
        """A checksum did not match."""

    monkeypatch.setattr("straybit.apps.scan.tracing.insight.WATCH", ChecksumWatch())
    config = SimpleNamespace(pluginmanager=SimpleNamespace(register=nothing))
    test = steps.TestSteps(SimpleNamespace(items=[], config=config))
    fixtures = SimpleNamespace(getfixturevalue=lambda _: TornError)
    test.item = SimpleNamespace(path=request.path, name="test", _request=fixtures)
    test.watch(None, ignores_flip=False, traces_calls=False)
    TornError()
    assert test.seen().listed == 1
