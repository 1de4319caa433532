"""The options of `pytest --straybit-check`, checked once before the first test."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from straybit.capture.addresses import address_in
from straybit.capture.redirect import usual_name
from straybit.check.baseline import read_baseline
from straybit.check.pytest.options import SEED, report_folder, setting
from straybit.check.report.files import remove_files
from straybit_faults.flip import Flip, FlipIdError

_UNITS = {"": 1, "s": 1, "m": 60, "h": 3600}


class CheckSettings:
    """The options that the user chose. Raises ValueError with a one-line message if one is invalid.

    `links` are the servers on whose links to flip; none means all.
    `fail_under` is a share from 0 to 1.
    `repeat` is the one flip to repeat, instead of drawn ones. `control` changes no bit.
    `baseline` is the content of `baseline_file`, if that exists.
    """

    def __init__(self, config: pytest.Config) -> None:
        self.seed = config.stash[SEED]
        self.flips = _share_of_worker(config, _number(setting(config, "flips")))
        self.time_s = _seconds(setting(config, "time"))
        self.links = tuple(map(_server, words(setting(config, "link"))))
        self.fail_under = _share(setting(config, "fail-under"))
        self.repeat = _flip(setting(config, "repeat"))
        self.control = _yes(setting(config, "control"))
        self.folder = _folder(report_folder(config) / ("" if self.repeat is None else "repeat"))
        file = setting(config, "baseline")
        self.baseline_file = config.rootpath / file if file else None
        self.baseline = None if self.baseline_file is None else read_baseline(self.baseline_file)


def words(text: str) -> tuple[str, ...]:
    """Split an option that may have several values, separated by commas."""
    return tuple(filter(None, re.split(r"[,\s]+", text)))


def _number(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < int(text) <= 10_000_000):
        raise ValueError(f"--straybit-flips {text!r} is not a number from 1 to 10,000,000")
    return int(text)


def _share_of_worker(config: pytest.Config, flips: int) -> int:
    """Return how many of all flips are for this process,
    if it is one of several workers of xdist.
    """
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
    is_share = (
        "." in text and float(found[1]) <= 1 and not text.endswith("%")
    )  # 0.6 is 60%, and 1.0 is 100%
    return float(found[1]) if is_share else float(found[1]) / 100


def _server(text: str) -> tuple[str, int]:
    host, port = address_in(text)
    return usual_name(host), port


def _folder(path: Path) -> Path:
    """Create the folder for the report now, so that no result is lost at the end,
    and delete an earlier report.
    """
    try:
        remove_files(path)
    except OSError as error:
        raise ValueError(
            f"--straybit-report: cannot create the folder {path}: {error.strerror}"
        ) from error
    return path


def _flip(text: str) -> Flip | None:
    try:
        return Flip.parse(text) if text else None
    except FlipIdError as error:
        raise ValueError(f"--straybit-repeat: {error}") from error
