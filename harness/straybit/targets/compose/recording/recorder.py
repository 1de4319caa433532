"""Record a visit on one copy of an application, and prove it on another.

The first copy has whatever the user has set up during the recording, such as an account.
The copies of the tests will lack that, so only a new one can tell whether the visit works.
"""

from __future__ import annotations

import html
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.guard.ports import read_ports
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.recording.challenge import challenge
from straybit.targets.compose.recording.choice import Attempt, choose
from straybit.targets.compose.recording.command import run_command
from straybit.targets.compose.recording.exchanges import Recording, RecordingError
from straybit.targets.compose.recording.learning.learner import Candidate
from straybit.targets.compose.recording.plain_copy import start_plain_copy
from straybit.targets.compose.recording.ports import (
    first_ports,
    lead_to_copy,
    list_pages,
    point_at_localhost,
)
from straybit.targets.compose.recording.proxy import RecordingProxy
from straybit.targets.compose.session import Say
from straybit_faults.visit.records import ID

_WELCOME = """<h1>straybit is recording</h1>
<p>In this window, your application's address leads to a copy: {links}
<ol><li>Log in.
<li>Save or upload one thing. If you type a text, use this word in it: <b>{word}</b>
<li>Open a page that shows it. For an upload, open the file itself.
<li>Close the browser, or press Enter in the terminal.</ol>"""


@dataclass(frozen=True, kw_only=True)
class Recorder:
    """Records a user's HTTP requests on one copy of an application, and tests a replay on another.

    `word` is what the user is asked to save. `names` are the application's host names, besides
    localhost. Methods raise BackendError and TargetError.
    """

    application: Application
    description: Description
    copies: CopyStarters
    word: str
    names: Sequence[str]
    say: Say

    def record(self, visit: Callable[[RecordingProxy], None]) -> Recording:
        """Start a copy, and record the HTTP requests that the function `visit` makes to it.

        The user must open the original's URLs, which the recording proxy leads to the copy. They
        are shown only on the proxy's start page, since a click in a terminal would open the real
        original.
        """
        if not self.description.copy:
            raise RecordingError("A visit needs a copy. Remove `copy: false` from the description.")
        if not first_ports(self.application.model):
            raise RecordingError(
                "No service publishes a port, so the application has no address to visit. "
                "Add `ports` to the service that serves its pages."
            )
        with self._start_copy(self.say) as services:
            name = self.names[0] if self.names else "localhost"
            ports = list_pages(services).values()
            addresses = [f"http://{name}:{port}/".replace(":80/", "/") for port in ports]
            links = (
                f'<a href="{one}" target="_blank">{one}</a>' for one in map(html.escape, addresses)
            )
            proxy = RecordingProxy(
                lead_to_copy(services),
                names=self.names,
                welcome=_WELCOME.format(links=", ".join(links), word=self.word),
                notify=lambda refusal: self.say(refusal.describe()),
            )
            try:
                visit(proxy)
            finally:
                proxy.close()
            return challenge(proxy.recording(), proxy.ports)

    def run(self, command: Sequence[str], proxy: RecordingProxy) -> None:
        """Run the user's script through the recording proxy. Raises RecordingError if it fails."""
        published = read_ports(self.application).published
        inner_ports = (place.port for place in published.values())
        with self.copies.guard(self.application).active():
            variables = {ID: self.word, **dict(point_at_localhost(self.application.model))}
            code = run_command(
                command,
                proxy,
                environment={**os.environ, **variables},
                original_ports={*published, *inner_ports},
            )
        if code:
            raise RecordingError(
                f"The command has exited with {code}, so nothing was kept. It can only reach "
                f"these ports of localhost, with HTTP: {', '.join(map(str, sorted(proxy.ports)))}."
            )

    def prove(self, candidates: Iterable[Candidate], path: Path) -> Attempt:
        """Try the candidates for a recorded visit on a new copy, until one reads its writes back.

        If none does, return the attempt that got furthest.
        """
        with self._start_copy(lambda _: None) as services:
            return choose(candidates, lead_to_copy(services), path=path)

    def _start_copy(self, say: Say) -> AbstractContextManager[ComposeServices]:
        return start_plain_copy(self.application, self.description, copies=self.copies, say=say)
