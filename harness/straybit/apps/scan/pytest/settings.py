"""The options of `pytest --straybit-check`, checked once before the first test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from straybit.apps.scan.baseline import read_baseline
from straybit.apps.scan.pytest.options import (
    SEED,
    list_setting,
    on_command_line,
    report_folder,
    setting,
)
from straybit.apps.scan.report.files import remove_files
from straybit.engine.capture.addresses import parse_server_address
from straybit.engine.capture.redirect import canonical_host
from straybit.engine.capture.tls_option import ENDING_TLS
from straybit.inputs.units import parse_duration, parse_share
from straybit.quoting.gate import mask_command
from straybit.target import Address
from straybit_faults.flip import Flip, FlipIdError

MAX_FLIPS_OPTION = 10_000_000

_NEEDED_TO_REPEAT = ("through", "state", "may-damage", "tls")
"""Options that are needed to reproduce the result of a flip."""

_YES_OR_NO = {"yes": True, "true": True, "no": False, "false": False, "": False}


class CheckSettings:
    """The options that the user chose. Raises ValueError with a one-line message if one is invalid.

    `links` limits flips to the links of these servers. If it is empty, all links are used.
    `fail_under` is a share from 0 to 1.
    `repeat` is a single flip to run instead of random ones. If `control` is true, no bit changes.
    `repeat_options` are the options that the command for repeating a flip needs.
    `baseline` is the content of `baseline_file`, if that exists.
    """

    def __init__(self, config: pytest.Config) -> None:
        self.warnings: list[str] = []
        self.ends_tls = bool(setting(config, "tls"))
        if self.ends_tls:
            self.warnings.append(ENDING_TLS)
        self.seed = config.stash[SEED]
        self.flips = _flips_for_this_process(config, _parse_flips(setting(config, "flips")))
        with _prefix_errors_with_option("time"):
            self.time_s = parse_duration(setting(config, "time"), allow_zero=True)
        self.links = tuple(map(_parse_server, list_setting(config, "link")))
        self.fail_under = self._parse_limit(setting(config, "fail-under"))
        self.repeat = _parse_flip(setting(config, "repeat"))
        self.repeat_options = mask_command(on_command_line(config, *_NEEDED_TO_REPEAT))
        self.control = _parse_control(setting(config, "control"))

        baseline_name = setting(config, "baseline")
        self.baseline_file = config.rootpath / baseline_name if baseline_name else None
        self.baseline = None if self.baseline_file is None else read_baseline(self.baseline_file)

        self.folder = report_folder(config)
        if self.repeat is not None:
            self.folder /= "repeat"
        _prepare_folder(self.folder, self.baseline_file)

    def _parse_limit(self, text: str) -> float | None:
        if not text:
            return None
        with _prefix_errors_with_option("fail-under"):
            share, warning = parse_share(text, bare_fraction="share")
        if warning:
            # Not a Python warning: many projects turn those into errors.
            self.warnings.append(f"--straybit-fail-under {warning}")
        return share


@contextmanager
def _prefix_errors_with_option(name: str) -> Iterator[None]:
    """Put the name of an option in front of a parser's error."""
    try:
        yield
    except ValueError as error:
        raise ValueError(f"--straybit-{name} {error}") from error


def _parse_flips(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < int(text) <= MAX_FLIPS_OPTION):
        raise ValueError(
            f"--straybit-flips {text!r} is not a number from 1 to {MAX_FLIPS_OPTION:,}"
        )
    return int(text)


def _flips_for_this_process(config: pytest.Config, flips: int) -> int:
    """Return this process's part of all flips. Workers of xdist share them evenly."""
    worker = getattr(config, "workerinput", None)
    if worker is None:
        return flips
    worker_count = int(worker["workercount"])
    # A worker that replaces a crashed one gets the next higher number.
    index = int(worker["workerid"].removeprefix("gw")) % worker_count
    share, remainder = divmod(flips, worker_count)
    return share + 1 if index < remainder else max(1, share)


def _parse_control(text: str) -> bool:
    if text.lower() not in _YES_OR_NO:
        raise ValueError(f"--straybit-control {text!r} is neither yes nor no")
    return _YES_OR_NO[text.lower()]


def _parse_server(text: str) -> Address:
    host, port = parse_server_address(text)
    return canonical_host(host), port


def _parse_flip(text: str) -> Flip | None:
    try:
        return Flip.parse(text) if text else None
    except FlipIdError as error:
        raise ValueError(f"--straybit-repeat: {error}") from error


def _prepare_folder(path: Path, baseline: Path | None) -> None:
    """Create and clear the report's folder, so that an unusable path fails before the check."""
    try:
        remove_files(path, baseline)
    except OSError as error:
        raise ValueError(
            f"--straybit-report: cannot create the folder {path}: {error.strerror}"
        ) from error
