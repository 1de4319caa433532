"""The base of the errors with which a feature tells the user what to change."""


class UserError(RuntimeError):
    """Its message says what is wrong and what to do, so a command prints it without a traceback."""
