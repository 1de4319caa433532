"""The errors that end a run of `straybit disrupt`."""


class DisruptError(ValueError):
    """The test and the state can give no answer. The message says why and what to do."""


class NoStateError(DisruptError):
    """There is no `state`. `proposal` has a command for each database that the test wrote to."""

    def __init__(self, proposal: dict[str, str]) -> None:
        advice = "Add a command that prints what an order leaves behind: --state SERVICE=COMMAND."
        if proposal:
            advice = "Add the proposed one, which prints what the test wrote, and run again."
        super().__init__(f"There is no `state`. {advice}")
        self.proposal = proposal
