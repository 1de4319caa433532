"""For all tests: Ctrl-C works, a busy machine is no failure,
and a missing container engine is reported. tests/support/stage_plugin.py adds `--stage`.
"""

import gc
import os
import re
import signal
import socket
import sys
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from straybit.backends import BackendError
from straybit.backends.processes.host import STALL_S
from straybit.backends.reserved_ports import ReservedPorts
from straybit.backends.stalls import HostWatch
from straybit.quoting import gate
from straybit_faults.descriptors import raise_descriptor_limit

TESTS = Path(__file__).parent
REQUIRED = "STRAYBIT_REQUIRE_DOCKER"
"""Set by `make test-docker` and CI: there a missing engine is a failure, and no skip."""

# In its importlib mode, pytest adds no folder to the path.
sys.path.insert(0, str(TESTS / "support"))

pytest_plugins = ["stage_plugin"]

settings.register_profile("straybit", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("few", settings.get_profile("straybit"), max_examples=20)
# tests do not time: on a busy machine a slow example is no fault
settings.load_profile(os.environ.get("STRAYBIT_PROPERTIES", "straybit"))

# A process holds thousands of tests and all that they import,
# and each full collection would look at all of it.
gc.set_threshold(20_000, 10, 10)

NO_FIX = "-o straybit_no_fix=true"
LEAN = f"-p no:hypothesispytest -p no:valkey -p no:anyio -o straybit_slow_motion=1 {NO_FIX}"
"""Options for the pytest runs that tests start.

Importing these plugins would take most of their time, and slow motion would change their output.
Only the tests with the fixture `tries_fixes` pay for a tried fix.
"""

_BUSY = re.compile(
    r"(?:INVALID|No verdict): "
    r"(the machine stalled|other programs took \d+%|the processors were fully busy)"
)
"""What a trial without a verdict says if the machine was too busy."""
_WHY: pytest.StashKey[str] = pytest.StashKey()


class NoVerdict(Exception):
    """A test failed while the machine was too busy for its time limits.

    This is the only reason for which `make` repeats a test.
    """


def _why_not() -> str:
    """What keeps the docker tests from running, in one line; empty when nothing does."""
    from straybit.backends.containers.engine import compose_version, find_engine
    from straybit.backends.containers.images import require_images

    try:
        compose_version()
        engine = find_engine()
        try:
            require_images(engine)
        finally:
            engine.close()
    except BackendError as error:
        return str(error)
    return ""


def pytest_configure(config):
    """Whoever starts the tests in the background has them ignore Ctrl-C,
    and children would inherit that.
    """
    raise_descriptor_limit(1024)  # what Linux usually allows
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_sessionstart(session):
    """For each test, pytest-rerunfailures writes twice to a socket, then reads.

    By default, TCP delays that 40 ms.
    """
    if sock := getattr(getattr(session.config, "failures_db", None), "sock", None):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


@pytest.hookimpl(tryfirst=True)  # before markers are looked at
def pytest_collection_modifyitems(items):
    """Skip the tests that need Linux on other systems."""
    for item in items:
        if sys.platform != "linux" and (mark := item.get_closest_marker("linux")):
            item.add_marker(pytest.mark.skip(reason=f"it needs Linux's {mark.args[0]}"))


def _judged():
    """Run one phase of a test.

    Raise NoVerdict if it fails while the machine stalls, as a trial would.
    A trial in a process that the test started may have noticed that alone.
    """
    with HostWatch(STALL_S) as host:
        try:
            return (yield)
        except (Exception, pytest.fail.Exception) as error:
            found = _BUSY.search(str(error))
            if excuse := host.excuse or (found[1] if found else ""):
                raise NoVerdict(excuse) from error
            raise


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup():
    """Fixtures start clusters."""
    return (yield from _judged())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    """The test itself."""
    return (yield from _judged())


def pytest_collection_finish(session):
    """Look for the engine once, and only when a test that is about to run needs it."""
    gc.freeze()
    if any(item.get_closest_marker("docker") for item in session.items):
        session.config.stash[_WHY] = _why_not()


def pytest_report_collectionfinish(config, items):
    """A header line that nobody overlooks."""
    why = config.stash.get(_WHY, "")
    return f"NO DOCKER: {_count(items)} tests of containers do not run: {why}" if why else None


def pytest_terminal_summary(terminalreporter, config):
    """What a green run would hide: tests of containers, or for Linux, that did not run."""
    for report in terminalreporter.stats.get("skipped", ()):
        if "linux" in getattr(report, "keywords", ()):
            terminalreporter.write_line(f"{report.nodeid}: {report.longrepr[-1]}", yellow=True)
    why = config.stash.get(_WHY, "")
    if why:
        terminalreporter.section("tests of containers did not run", red=True)
        terminalreporter.write_line(f"{why}; `make test-docker` runs them once that is mended")


def _count(items):
    return sum(item.get_closest_marker("docker") is not None for item in items)


@pytest.fixture(scope="session", autouse=True)
def _lean_pytest_runs():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTEST_ADDOPTS", LEAN)
        yield


@pytest.fixture
def tries_fixes(monkeypatch):
    """Let the pytest runs that a test starts try their fix, as a user's do."""
    monkeypatch.setenv("PYTEST_ADDOPTS", LEAN.replace(NO_FIX, ""))


@pytest.fixture(autouse=True)
def _forget_secrets():
    """There is one gate in a process, and it would keep masking the secrets of earlier tests."""
    yield
    gate.forget()


@pytest.fixture
def dead_port():
    """A port of 127.0.0.1 that refuses connections, and that no other program gets."""
    with closing(ReservedPorts()) as ports:
        yield ports.reserve(1)[0]


@pytest.fixture
def pytester(pytester, monkeypatch):
    """pytest's own fixture, which clears PYTEST_ADDOPTS."""
    monkeypatch.setenv("PYTEST_ADDOPTS", LEAN)
    return pytester


@pytest.fixture(scope="session")
def docker_engine(request):
    """An engine, compose and images that a cluster in containers can be started from;
    else a skip, or a failure.
    """
    why = request.config.stash.get(_WHY, "")
    if not why:
        return
    if os.environ.get(REQUIRED):
        pytest.fail(why, pytrace=False)
    pytest.skip(f"no Docker: {why}")
