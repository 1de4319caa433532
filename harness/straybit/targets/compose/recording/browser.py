"""A browser with a fresh profile, which sends all its requests to the recording proxy."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from straybit.backends.containers.variables import users_environment
from straybit.backends.temporary import temporary_folder
from straybit.targets.compose.recording.proxy import RecordingProxy

EXIT_TIMEOUT_S = 10.0

_NAMES = ("Google Chrome", "Chromium", "Microsoft Edge", "Brave Browser")
_PROGRAMS = (
    *("chromium", "chromium-browser", "google-chrome", "google-chrome-stable"),
    *("microsoft-edge", "brave-browser"),
    *(f"/Applications/{name}.app/Contents/MacOS/{name}" for name in _NAMES),
)
_OPTIONS = (
    "--proxy-bypass-list=<-loopback>",  # otherwise localhost is the original
    "--no-first-run",
    "--no-default-browser-check",
    "--disable-background-networking",
    "--password-store=basic",
)


def find_browser() -> str | None:
    """Return the path of an installed web browser that takes Chromium's options, or None."""
    return next(filter(None, map(shutil.which, _PROGRAMS)), None)


@contextmanager
def open_browser(program: str, proxy: RecordingProxy) -> Iterator[subprocess.Popen[bytes]]:
    """Open a browser on the recording proxy's start page for the duration of the block.

    Afterwards, close the browser and delete its temporary profile.
    """
    with temporary_folder("browser") as profile:
        options = [f"--user-data-dir={profile}", f"--proxy-server={proxy.address}", *_OPTIONS]
        with subprocess.Popen(
            [program, *options, proxy.start_page],
            env=users_environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        ) as browser:
            try:
                yield browser
            finally:
                browser.terminate()
                with suppress(subprocess.TimeoutExpired):
                    browser.wait(EXIT_TIMEOUT_S)
                browser.kill()


def describe_own_browser(proxy: RecordingProxy) -> list[str]:
    """Return instructions for pointing the user's own browser at the recording proxy."""
    return [
        f"Open a browser with a new profile, and set its HTTP and HTTPS proxy to {proxy.address}.",
        "It must use that proxy for localhost, too:",
        "  in Firefox, set network.proxy.allow_hijacking_localhost in about:config",
        f"  for Chrome, add --user-data-dir=FOLDER --proxy-server={proxy.address} '{_OPTIONS[0]}'",
        f"Begin at {proxy.start_page}, which checks that.",
    ]
