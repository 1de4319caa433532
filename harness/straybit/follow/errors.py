"""The error that ends a run of `straybit follow`."""


class TraceError(ValueError):
    """There is nothing to follow, or the test does not allow it. The message says what to do."""
