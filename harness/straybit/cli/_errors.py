"""Errors whose messages are written for users."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager

import click

from straybit.backends import BackendError
from straybit.campaign.executors import ExecutorError
from straybit.campaign.store import StoreError
from straybit.trial.errors import TargetError


@contextmanager
def one_line() -> Iterator[None]:
    """Turn known errors into a usage error of one line, with exit code 2."""
    try:
        yield
    except (BackendError, TargetError, ExecutorError, StoreError, ValueError, OSError, sqlite3.Error) as error:
        raise click.UsageError(" ".join(str(error).split())) from error
