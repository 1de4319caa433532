"""What to say about missing `restart` policies. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection

from straybit.chaos.history.advice import CauseLine, remedy_lines
from straybit.chaos.history.records import Diagnosis
from straybit.report.suite.wording import join_phrases

NOTHING_COMES_BACK = (
    "No service has a `restart` policy, so nothing would come back by itself after a reboot. "
    "Give each `restart: unless-stopped`, except for jobs, which it would run again and again."
)


_UP_AT_BOOT = (
    "If something else, such as systemd, runs `docker compose up` after a reboot, "
    "write `up_at_boot: true` in x-straybit."
)


def explain_dead_machine(services: Collection[str]) -> list[str]:
    """Return the cause and the remedy if none of these services has a policy."""
    diagnosis = explain_missing_policy(services, may_be_optional=())
    return [CauseLine(diagnosis.cause), *remedy_lines(diagnosis.remedy)]


def explain_clean_exit(services: Collection[str]) -> Diagnosis:
    """Return the diagnosis for services with `on-failure` that have stopped without an error."""
    names = join_phrases(list(services))
    verb, pronoun = ("has", "it") if len(services) == 1 else ("have", "them")
    return Diagnosis(
        f"{names} {verb} `restart: on-failure`, and exited with 0 when the machine shut down. "
        f"So the engine does not start {pronoun} again.",
        f"give {names} `restart: unless-stopped` instead.\n{_UP_AT_BOOT}",
    )


def explain_missing_policy(
    services: Collection[str], *, may_be_optional: Collection[str]
) -> Diagnosis:
    """Return the diagnosis for services that the engine has not started."""
    names = join_phrases(list(services))
    verb, pronoun = ("has", "it") if len(services) == 1 else ("have", "them")
    lines = [f"give {names} `restart: unless-stopped` in the compose file."]
    lines += [
        f"If your application does not need {name}, write `optional: true` in callers.{name}."
        for name in may_be_optional
    ]
    return Diagnosis(
        f"{names} {verb} no `restart` policy, so the engine does not start {pronoun} after a "
        "reboot. It ignores `depends_on` then.",
        "\n".join([*lines, _UP_AT_BOOT]),
    )
