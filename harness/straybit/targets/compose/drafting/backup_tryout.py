"""Adapt a store's usual backup commands to its servers, without running any of them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.capabilities import BackupPlanner
from straybit.stores.catalog import facts_for
from straybit.stores.driver import Driver
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.drafting.seen import SuggestedBackup
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.store_drivers.driven_store import DrivenStore

PROGRAM_TIMEOUT_S = 10.0
_PLACEHOLDER = re.compile(r" ?<(\w+)>")


def suggest_backup(store: DrivenStore, services: ComposeServices) -> SuggestedBackup:
    """Return the commands that back up and restore a store, or else why none fit."""
    facts = facts_for(store.settings.kind).backup
    if facts is None or not facts.backup:
        return SuggestedBackup(why_none="straybit knows no usual commands for this store")
    if store.settings.tls and not facts.ignores_tls:
        return SuggestedBackup(why_none="they would need your options for TLS")
    values: dict[str, Mapping[str, str]] = {}

    def ask(driver: Driver[Any, Any]) -> None:
        container = container_of(driver.node.name)
        service = service_of(container)
        if facts.needs:
            _require(driver, facts.needs)
        own = {"port": str(store.settings.port_of(service))}
        if isinstance(driver, BackupPlanner):
            own |= driver.backup_values(services.login_source(container))
        values[service] = own

    for error in store.errors_of(ask).values():
        return SuggestedBackup(why_none=describe_error(error))
    first = values[min(values)]
    restore_files: str | dict[str, str] = fill_in(facts.restore_files, first)
    if facts.restores_each_node and len(values) > 1:
        restore_files = {
            name: fill_in(facts.restore_files, values[name]) for name in sorted(values)
        }
    user = services.details[store.containers[0]].config.user
    return SuggestedBackup(
        backup=fill_in(facts.backup, first),
        restore_files=restore_files,
        restore=fill_in(facts.restore, first),
        user="" if user.partition(":")[0] in ("0", "root") else user,
    )


def _require(driver: Driver[Any, Any], command: str) -> None:
    try:
        driver.node.execute(command, PROGRAM_TIMEOUT_S)
    except OSError:
        raise OSError(f"`{command}` fails in its image") from None


def fill_in(template: str, values: Mapping[str, str]) -> str:
    """Fill in each `<NAME>` placeholder of a command template, and drop lines that become empty."""

    def value_of(match: re.Match[str]) -> str:
        value = values[match[1]]
        return value and match[0].partition("<")[0] + value

    return "\n".join(filter(None, _PLACEHOLDER.sub(value_of, template).splitlines()))
