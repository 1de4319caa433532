"""The options of `pytest --straybit-check`, checked once before the first test."""

from __future__ import annotations

import re
from pathlib import Path

import msgspec
import pytest

from straybit.check.address import address_in
from straybit.check.files import remove_files
from straybit.check.options import SEED, report_folder, setting
from straybit.check.redirect import usual_name
from straybit_faults.flip import Flip, FlipIdError

_UNITS = {"": 1, "s": 1, "m": 60, "h": 3600}


class CheckSettings(msgspec.Struct, frozen=True, kw_only=True):
    """The options that the user chose.

    `links` are the servers on whose links to flip; none means all. `fail_under` is a share from 0 to 1.
    `repeat` is the one flip to repeat, instead of drawn ones. `control` changes no bit.
    """

    seed: int
    flips: int
    time_s: float
    links: tuple[tuple[str, int], ...]
    baseline: Path | None
    fail_under: float | None
    repeat: Flip | None
    control: bool
    folder: Path


def read_settings(config: pytest.Config) -> CheckSettings:
    """Read the options. Raises pytest.UsageError with a one-line message if one is invalid."""
    try:
        return CheckSettings(
            seed=config.stash[SEED],
            flips=_share_of_worker(config, _number(setting(config, "flips"))),
            time_s=_seconds(setting(config, "time")),
            links=tuple(map(_server, words(setting(config, "link")))),
            baseline=_path(config, setting(config, "baseline")),
            fail_under=_share(setting(config, "fail-under")),
            repeat=_flip(setting(config, "repeat")),
            control=_yes(setting(config, "control")),
            folder=_folder(report_folder(config) / ("repeat" if setting(config, "repeat") else "")),
        )
    except ValueError as error:
        raise pytest.UsageError(f"straybit: {error}") from error


def words(text: str) -> tuple[str, ...]:
    """Split an option that may have several values, separated by commas."""
    return tuple(filter(None, re.split(r"[,\s]+", text)))


def _number(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < int(text) <= 10_000_000):
        raise ValueError(f"--straybit-flips {text!r} is not a number from 1 to 10,000,000")
    return int(text)


def _share_of_worker(config: pytest.Config, flips: int) -> int:
    """Return how many of all flips are for this process, if it is one of several workers of xdist."""
    worker = getattr(config, "workerinput", {"workerid": "gw0", "workercount": 1})
    number, count = int(worker["workerid"].removeprefix("gw")), int(worker["workercount"])
    return max(1, (flips + count - 1 - number % count) // count)


def _seconds(text: str) -> float:
    found = re.fullmatch(r"(\d+(?:\.\d+)?)([smh]?)", text)
    if found is None:
        raise ValueError(f"--straybit-time {text!r} is not a time such as 60s or 5m")
    return float(found[1]) * _UNITS[found[2]]


def _yes(text: str) -> bool:
    if text not in ("", "yes", "no"):
        raise ValueError(f"--straybit-control {text!r} is neither yes nor no")
    return text == "yes"


def _share(text: str) -> float | None:
    if not text:
        return None
    found = re.fullmatch(r"(\d+(?:\.\d+)?)\s*%?", text)
    if found is None or float(found[1]) > 100:
        raise ValueError(f"--straybit-fail-under {text!r} is not a percentage from 0 to 100")
    is_share = "." in text and float(found[1]) <= 1 and not text.endswith("%")  # 0.6 is 60%, and 1.0 is 100%
    return float(found[1]) if is_share else float(found[1]) / 100


def _server(text: str) -> tuple[str, int]:
    host, port = address_in(text)
    return usual_name(host), port


def _path(config: pytest.Config, text: str) -> Path | None:
    return config.rootpath / text if text else None


def _folder(path: Path) -> Path:
    """Create the folder for the report now, so that no result is lost at the end, and delete an earlier report."""
    try:
        remove_files(path)
    except OSError as error:
        raise ValueError(f"--straybit-report: cannot create the folder {path}: {error.strerror}") from error
    return path


def _flip(text: str) -> Flip | None:
    try:
        return Flip.parse(text) if text else None
    except FlipIdError as error:
        raise ValueError(f"--straybit-repeat: {error}") from error
