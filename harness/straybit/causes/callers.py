"""The causes in a proxy or an application that does not work, although its store does."""

from __future__ import annotations

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy
from straybit.quoting.phrases import join_phrases


def blocked_call(service: str, call: str) -> Cause:
    """Return the possible cause for a service that waits for a host. `call` is a clause on that."""
    return Cause(
        kind=CauseKind.BLOCKED_CALL, services=(service,), evidence=f"{call}.", is_only_possible=True
    )


def caller_stays_broken(
    service: str, node: str, *, has_leader: bool, has_subscriptions: bool
) -> Cause:
    """Return the cause for a part of the application that has not connected again."""
    steps = ["connect again"]
    if has_leader:
        steps.append("look for the current leader")
    if has_subscriptions:
        steps.append("renew its subscriptions")
    remedy = f"after an error, let it {join_phrases(steps)}."
    return _in_caller(CauseKind.CALLER_STAYS_BROKEN, service, node, remedy)


def caller_loses_subscription(service: str, node: str) -> Cause:
    """Return the cause for a service that works again, but has not subscribed again."""
    remedy = "let it keep trying to subscribe, even if the store is away for a while."
    key = f"callers.{service}.requests"
    if_polling = f"If it also polls, and misses nothing, remove `subscribe` from {key}."
    kind = CauseKind.CALLER_LOSES_SUBSCRIPTION
    return _in_caller(kind, service, node, remedy, alternatives=(if_polling,))


def caller_starts_slowly(service: str, node: str) -> Cause:
    """Return the cause for a restarted service that has only run without being up."""
    remedy = "if its start only takes longer, raise `recovered` in straybit_budgets."
    return _in_caller(CauseKind.CALLER_STARTS_SLOWLY, service, node, remedy)


def proxy_misses_store(
    service: str, node: str, *, has_peers: bool, early_writes: int, failed: int
) -> Cause:
    """Return the cause for a proxy. Of its `early_writes` before the fault, some have `failed`."""
    remedy = "after an error, let it look up the address of the store, and connect again."
    if has_peers:
        remedy = "let it check which node takes writes, and not only that a port is open."
    note = f"Even before the fault, {failed} of {early_writes} writes through it failed."
    notes = (note,) if failed else ()
    return _in_caller(CauseKind.PROXY_MISSES_STORE, service, node, remedy, notes=notes)


def _in_caller(
    kind: CauseKind,
    service: str,
    node: str,
    remedy: str,
    *,
    notes: tuple[str, ...] = (),
    alternatives: tuple[str, ...] = (),
) -> Cause:
    return Cause(
        kind=kind,
        services=(service,),
        evidence=f"The store itself had recovered, so the cause is in {node}.",
        notes=notes,
        remedy=Remedy(remedy),
        alternatives=alternatives,
    )
