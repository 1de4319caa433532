"""The error that ends a run of `straybit follow`."""


class TraceError(ValueError):
    """No value can be followed with this test. The message says why and what to do."""
