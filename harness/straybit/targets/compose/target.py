"""A compose file as a target."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

import msgspec

from straybit.backends.containers.engine import find_engine
from straybit.experiment.command import CommandRunner
from straybit.passwords import Secrets
from straybit.target import Answer, System
from straybit.targets.compose.application import Application
from straybit.targets.compose.hints import Hints, hints_in
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.system import ComposeSystem
from straybit.trial.errors import TargetError

TRAFFIC_S = 15.0
"""Time limit for the command that sends the traffic. It is killed a few seconds later."""

_DURATION = re.compile(r"\b\d[\d.]* ?(ms|s|seconds?)\b")
"""What test runners print, and what may be the same in all unharmed runs by chance."""


class Compose(msgspec.Struct, frozen=True):
    """The application of a compose file, for the fixture `straybit_target`.

    `traffic` replaces the command in `x-straybit`:
    it uses the application once, and waits for the result.
    It may return a list of `straybit.target.Answer`.
    An exception means that a request got no answer.
    """

    file: str | Path
    traffic: Callable[[], Iterable[Answer] | None] | None = None


@contextmanager
def start_compose(target: Compose, seed: int) -> Iterator[System]:
    """Put the application behind proxies, and back afterwards.

    Raises TargetError and BackendError.
    """
    file = Path(target.file)
    if not file.is_file():
        raise TargetError(f"there is no compose file {file} in {Path.cwd()}")
    with closing(find_engine()) as engine:
        application = Application(engine, [str(file)])
        hints = hints_in(application.model, Hints())
        if target.traffic is not None:
            send = partial(_call, target.traffic, application.secrets)
        elif hints.traffic:
            words = ["sh", "-c", f"cd {shlex.quote(str(file.resolve().parent))} && {hints.traffic}"]
            send = partial(
                _run,
                CommandRunner(words, ignore=[_DURATION], limit_s=TRAFFIC_S),
                application.secrets,
            )
        else:
            raise TargetError(
                f"{file} does not say how to use the application; add x-straybit: "
                f"{{traffic: COMMAND}}"
            )
        with (
            application.behind_proxies(hints.may_damage, say=lambda _: None) as proxies,
            closing(ComposeServices(application, hints)) as services,
        ):
            system = ComposeSystem(ComposeHost(services, proxies, seed), send)
            system.found_as = "" if target.traffic else os.path.relpath(file)
            system.learn()
            application.check_connections()
            yield system


def _call(traffic: Callable[[], Iterable[Answer] | None], secrets: Secrets) -> list[Answer]:
    try:
        found = traffic()
        answers = [*found] if isinstance(found, Iterable) else [] if found is None else [found]
    except Exception as error:
        return [
            Answer(
                request=secrets.mask(f"the traffic ({type(error).__name__}: {error})"), lost=True
            )
        ]
    if not all(isinstance(answer, Answer) for answer in answers):
        raise TargetError(
            "the function for the traffic must return nothing, or a list of straybit.target.Answer"
        )
    return answers


def _run(runner: CommandRunner, secrets: Secrets) -> list[Answer]:
    """Run the command.

    Its failure is no detection: a test knows the right values, and production does not.
    """
    runner.prepare("")
    is_late: list[bool] = []
    failure = runner.call(TRAFFIC_S, lambda: is_late.append(True))
    if failure is None:
        return []
    what = secrets.mask(failure.what)
    if failure.silent:
        return [Answer(request="", wrong=f"the traffic {what}")]
    return [Answer(request=f"the traffic ({what})", lost=True, hung=bool(is_late))]
