"""Errors whose messages are written for users."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager

import click

from straybit.backends import BackendError
from straybit.chaos.errors import TargetError
from straybit.disk import explain_full_disk
from straybit.inputs.errors import UserError

_USER_ERRORS = (
    BackendError,
    TargetError,
    UserError,
    ValueError,
    OSError,
    sqlite3.Error,
)


@contextmanager
def one_line(*others: type[Exception]) -> Iterator[None]:
    """Convert known errors, and those in `others`, to a one-line usage error (exit code 2).

    Only a log that the error quotes keeps its lines.
    """
    errors: tuple[type[Exception], ...] = (*_USER_ERRORS, *others)
    try:
        yield
    except errors as error:
        message = explain_full_disk(error) or str(error)
        if not (isinstance(error, BackendError) and error.quotes_log):
            message = " ".join(message.split())
        raise click.UsageError(message) from error
