"""The causes that keep a service from working again after a reboot, an `up` or an update."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from straybit.causes.changes import Change, Dependency, RestartPolicy
from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy
from straybit.quoting.phrases import join_phrases

MAX_NAMED_FILES = 3
NOTHING_COMES_BACK = (
    "No service has a `restart` policy, so nothing would come back by itself after a reboot. "
    "Give each `restart: unless-stopped`, except for jobs, which it would run again and again."
)

_IN_NGINX = " In nginx, that takes `resolver 127.0.0.11 valid=5s;` and a variable in `proxy_pass`."
_UP_AT_BOOT = (
    "If something else, such as systemd, runs `docker compose up` after a reboot, "
    "write `up_at_boot: true` in x-straybit."
)


def no_start_on_own_data(name: str, *, acceptance: str) -> Cause:
    """Return the cause for a service that only starts empty. `acceptance` allows an empty copy."""
    return Cause(
        kind=CauseKind.NO_START_ON_OWN_DATA,
        services=(name,),
        evidence=f"{name} starts without data, but not on the files that it has now.",
        has_hit_own_data=True,
        remedy=Remedy(
            f"don't restart {name} yet. While it still runs, take a backup, "
            "and correct what the log of its copy complains about."
        ),
        alternatives=(f"To test an empty copy instead, write `{acceptance}` in x-straybit.",),
    )


def no_restart_policy(services: Sequence[str], *, may_be_optional: Collection[str] = ()) -> Cause:
    """Return the cause for services that the engine has not started."""
    names = join_phrases(services)
    verb, pronoun = ("has", "it") if len(services) == 1 else ("have", "them")
    policies = tuple(map(RestartPolicy, services))
    if_optional = [
        f"If your application does not need {name}, write `optional: true` in callers.{name}."
        for name in may_be_optional
    ]
    return Cause(
        kind=CauseKind.NO_RESTART_POLICY,
        services=tuple(services),
        evidence=(
            f"{names} {verb} no `restart` policy, so the engine does not start {pronoun} after a "
            "reboot. It ignores `depends_on` then."
        ),
        remedy=Remedy(f"give {names} `{policies[0].setting}` in the compose file.", policies),
        alternatives=(*if_optional, _UP_AT_BOOT),
    )


def clean_exit_is_final(services: Sequence[str]) -> Cause:
    """Return the cause for services with `on-failure` that have stopped without an error."""
    names = join_phrases(services)
    verb, pronoun = ("has", "it") if len(services) == 1 else ("have", "them")
    policies = tuple(map(RestartPolicy, services))
    return Cause(
        kind=CauseKind.CLEAN_EXIT_IS_FINAL,
        services=tuple(services),
        evidence=(
            f"{names} {verb} `restart: on-failure`, and exited with 0 when the machine shut down. "
            f"So the engine does not start {pronoun} again."
        ),
        remedy=Remedy(f"give {names} `{policies[0].setting}` instead.", policies),
        alternatives=(_UP_AT_BOOT,),
    )


def starts_before_owner(guest: str, owner: str, *, key: str, waiting_engine: str = "") -> Cause:
    """Return the cause for a service that may start before the owner of its namespace `key`.

    `waiting_engine` is the first version of Docker that waits for the owner, if any does.
    """
    upgrade = f"Or upgrade to Docker Engine {waiting_engine}, which waits."
    return Cause(
        kind=CauseKind.STARTS_BEFORE_OWNER,
        services=(guest,),
        subject=key,
        evidence=(
            f"{guest} has `{key}: service:{owner}`, and after a reboot this engine may start "
            f"it before {owner}. That start fails, and no `restart` policy repeats it."
        ),
        remedy=Remedy(
            "let something, such as systemd, run `docker compose up --detach` after a reboot, "
            "and write `up_at_boot: true` in x-straybit."
        ),
        alternatives=(upgrade,) if waiting_engine else (),
    )


def starts_too_early(
    service: str,
    needed: Sequence[str],
    *,
    exit_status: int | None,
    policy: str,
    follows_depends_on: bool,
) -> Cause:
    """Return the cause for a service that has given up on those that it needs.

    `exit_status` is None if it still runs. With `follows_depends_on`, compose has started it.
    """
    names = " and ".join(needed)
    surrender = _describe_surrender(exit_status, policy)
    evidence = (
        f"{service} started in the wrong order, before {names} worked, and {surrender}. "
        "It worked after one more start."
    )
    restart = RestartPolicy(service)
    text = (
        f"let {service} keep trying to reach {names}. "
        f"Or let it exit with an error, and give it `{restart.setting}`."
    )
    changes: tuple[Change, ...]
    if follows_depends_on:
        waits = tuple(Dependency(service, other, "service_healthy") for other in needed)
        text += f"\nFor `up`, a `depends_on` with `condition: {waits[0].condition}` is enough."
        changes = waits
    else:
        evidence += " After a reboot, the engine ignores `depends_on`."
        changes = () if exit_status is None else (restart,)
    return Cause(
        kind=CauseKind.STARTS_TOO_EARLY,
        services=(service,),
        subject="up" if follows_depends_on else "reboot",
        evidence=evidence,
        remedy=Remedy(text, changes),
    )


def _describe_surrender(status: int | None, policy: str) -> str:
    if status is None:
        return "kept running without ever trying again"
    if policy != "on-failure":
        return "exited"
    if status == 0:
        return "exited with status 0, after which `on-failure` does not start it"
    return "exited until its `restart` policy had no attempts left"


def leftover_file(service: str, suspects: Sequence[str]) -> Cause:
    """Return the cause for a service that only works without the files of its last run."""
    names = " or ".join(suspects[:MAX_NAMED_FILES])
    leftover = f"the leftover file {names}" if suspects else "a leftover file in its container"
    return Cause(
        kind=CauseKind.LEFTOVER_FILE,
        services=(service,),
        subject=suspects[0] if suspects else "",
        evidence=(
            f"{service} does not start with {leftover}, which a kill gives it no time to remove. "
            "It worked in a new container, without that."
        ),
        remedy=Remedy(
            "if that file holds no data, remove it before each start, as in "
            "`sh -c 'rm -f FILE; exec PROGRAM'`. "
            "Or move it to a new folder, and make that a `tmpfs`."
        ),
    )


def job_fails_again(job: str, failure: str) -> Cause:
    """Return the cause for services that wait for a job. `failure` is a clause about its exit."""
    return Cause(
        kind=CauseKind.JOB_FAILS_AGAIN,
        services=(job,),
        evidence=f"`up` runs each job again, and {failure}. What depends on it never started.",
        remedy=Remedy("let that job succeed when its work is done already."),
    )


def calls_old_address(callers: Sequence[str], callee: str, *, has_nginx: bool) -> Cause:
    """Return the cause for services that do not follow another one to its new address."""
    names = " and ".join(callers)
    verb = "calls" if len(callers) == 1 else "call"
    setting = _IN_NGINX if has_nginx else ""
    restarts = tuple(Dependency(one, callee, "service_started", restarts=True) for one in callers)
    return Cause(
        kind=CauseKind.CALLS_OLD_ADDRESS,
        services=tuple(callers),
        subject=callee,
        evidence=(
            f"straybit forced another address on {callee}, and {names} still {verb} the old one. "
            "The engine often gives the old address out again. It does not if a lower one is free, "
            "or if another container starts first, as when several services are updated together."
        ),
        remedy=Remedy(
            f"let {names} look up the name {callee} again for new connections.{setting}\n"
            f"Or let compose restart {names} with each update: `{restarts[0].setting}`.",
            restarts,
        ),
    )
