"""The errors that end a run of `straybit disrupt`."""


class DisruptError(ValueError):
    """The test and the state can give no answer. The message says why and what to do."""
