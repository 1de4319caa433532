"""`server_error`: fails a request with an error in the server's own protocol."""

from __future__ import annotations

from straybit_faults.about import WholeMessage
from straybit_faults.server_errors import ErrorRecipe, errors_of
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.wire import Direction, Message


class ServerError(Interruption, kw_only=True, omit_defaults=True):
    """`error` names one of the wire's errors. Only requests that could really get it count."""

    error: str = ""

    @property
    def recipe(self) -> ErrorRecipe:
        """Return how the error is made."""
        return errors_of(self.wire or "")[self.error]

    def check(self, direction: Direction) -> None:
        """Raise ValueError unless the toxic is aimed at a request that can get the error."""
        super().check(direction)
        errors = errors_of(self.wire or "")
        if self.error not in errors:
            advice = f"choose from {', '.join(errors)}" if errors else "use disconnect"
            raise ValueError(f"{self.wire} has no error {self.error!r}; {advice}")
        if direction is Direction.DOWN or self.message not in self.recipe.kinds:
            raise ValueError(f"aim {self.error} upstream, at {' or '.join(self.recipe.kinds)}")

    def skips(self, message: Message) -> bool:
        """Return whether a real server would never answer this request with the error."""
        request = WholeMessage(
            direction=Direction.UP,
            kind=message.kind,
            identity=message.identity or "",
            data=b"",
            fields=message.fields,
        )
        return not self.recipe.applies(request)

    def spares_connection(self, number: int) -> bool:
        """Return whether the connection was opened after a failover."""
        return number >= 0 and self.recipe.follows_failover
