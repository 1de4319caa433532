"""Errors of the API, with Toxiproxy's status codes and texts."""

from __future__ import annotations

from typing import Any


class ApiError(Exception):
    """Raised to refuse a call with `status` and a text.

    If a populate fails, `proxies` describes those created or kept before; None if it did not start.
    """

    proxies: list[Any] | None = None

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status

    @classmethod
    def bad_body(cls, why: object) -> ApiError:
        """Return the error for a body that is not valid."""
        return cls(400, f"bad request body: {why}")
