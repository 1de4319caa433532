"""Draft the description of an application, from what was tried on it. This module does no I/O."""

from __future__ import annotations

import itertools
import textwrap
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

import msgspec

from straybit.chaos.gaps import ACCEPT_KEY, format_acceptance, name_service_gap
from straybit.chaos.workload.connections.connection import Kind
from straybit.stores.catalog import driver_for
from straybit.stores.facts import KnownStore
from straybit.stores.own_data.contents import DatasetReader
from straybit.stores.own_data.weakest import as_drafted, copy_weakest, without_auto
from straybit.targets.compose.description.backups import EVERYTHING
from straybit.targets.compose.description.blanks import BLANK_COMMAND, BLANK_KEYS, BLANK_SECRETS
from straybit.targets.compose.description.description import KEY, S3Settings
from straybit.targets.compose.description.files import FOR_KEY
from straybit.targets.compose.drafting.backup_draft import BackupDraft, LackingStore
from straybit.targets.compose.drafting.caller_draft import CallerDraft
from straybit.targets.compose.drafting.seen import (
    UNTRIED_BACKUP,
    SeenApplication,
    SeenCluster,
    TriedCommand,
    TriedStore,
)
from straybit.targets.compose.drafting.yaml_text import (
    comment,
    escaped_lines,
    scalar,
    script_lines,
    sequence,
)

UNKNOWN_GROUP = "peers"
MIXED_COMMANDS = ("put", "get", "delete")

_HEAD = "# What straybit knows about your services. As in a compose file, $$ is a dollar sign."
_PURPOSES = {
    "healthy": "Succeeds only while the node works, and sees its peers.",
    "write": (
        "Stores $$ID, and fails unless that was acknowledged. Make it match your application: if "
        "that waits for replicas or for the disk, and not for the client's default, so must this."
    ),
    "read": (
        "Prints all these ids, from the node's own replica. If it asks a leader instead, the tests "
        "cannot see damage on other nodes."
    ),
    "put": (
        'For workload="mixed": stores $$VALUE under $$KEY, and fails unless that was acknowledged. '
        "It must not retry. Make this and the next two match your application."
    ),
    "get": "Prints only the value of $$KEY, or nothing if it is absent. Fails on any error.",
    "delete": "Removes $$KEY, and fails unless that was acknowledged.",
    "leader": "Succeeds only in the leader.",
    "state": "Prints what the node holds, without times or counts.",
    "traffic": "Makes a node send messages, and leaves `state` the same.",
}
_STORES_PURPOSE = (
    "straybit's drivers write, read, and ask for the leader and the health. A value with $$ is "
    "looked up in the node's container. Make the settings with a comment match your application."
)
_PROXIES_PURPOSE = "Some writes go through these ports. Remove one that is only meant for reads."
_OWN_DATA_PURPOSE = (
    "Reads your data before and after each trial. To leave a cache out: exempt: [NAME]"
)
_CACHE_PURPOSE = "So it may lose its data, but your application must work again."
_MAYBE_CACHE = "An idle queue looks the same. If it may lose its data, remove the `#` below."
_FILES_PURPOSE = (
    "Their files and SQLite must survive each trial, and so must the rows that they do not delete "
    "themselves. To leave a folder out: {exempt: [/app/cache]}"
)
_DRIVEN_KEYS = ("healthy", "write", "read", *MIXED_COMMANDS, "leader")
"""The description's commands that a store with a driver does not need."""


@dataclass(frozen=True)
class _Entry:
    """One service's shell command in a drafted description, with a `note` to write as a comment."""

    command: TriedCommand
    note: str = ""


_UNKNOWN = _Entry(TriedCommand("", "straybit does not know this program"))


class DescriptionDraft:
    """Drafts the settings that an application's description lacks, from what `init` has seen.

    The keys in `taken` are already defined elsewhere, and are left out.
    """

    def __init__(self, seen: SeenApplication, taken: Collection[str]) -> None:
        self._seen = seen
        self._taken = set(taken)
        if self._taken.intersection(MIXED_COMMANDS):  # ours would use other keys than the user's
            self._taken.update(MIXED_COMMANDS)
        self.groups = dict(seen.description.groups)
        self.checks = dict(seen.description.checks)
        self._entries: dict[str, dict[str, _Entry]] = {key: {} for key in _PURPOSES}
        self._stores: dict[str, TriedStore] = {}
        for cluster in seen.clusters:
            self._add_groups(cluster)
            self._add_store(cluster)
            if cluster.store is None:
                self._add_blanks(cluster)
            else:
                self._add_commands(cluster)
            if cluster.store and "checks" not in taken:
                self._add_checks(cluster.store)
        for key in self._entries.keys() & self._taken:
            self._entries[key] = {}
        stores = {
            name: one.settings for name, one in self._stores.items()
        } | seen.description.stores
        self.callers = CallerDraft(seen, {one.nodes[0]: name for name, one in stores.items()})
        self.backups = BackupDraft(seen, self._find_stores_without_backups())

    def _find_stores_without_backups(self) -> dict[str, LackingStore]:
        """Return the key-value stores that have no backup commands in the description, by name."""
        seen = self._seen
        stores = {name: store.settings for name, store in self._stores.items()}
        stores.update(seen.description.stores)
        members = {name: settings.nodes for name, settings in stores.items()} | self.groups
        covered = {service for name in seen.backed_up for service in members.get(name, [name])}
        if EVERYTHING in covered - set(seen.services):
            return {}
        covered.update(node for one in seen.stores if one.is_cache for node in one.settings.nodes)
        suggestions = {one.settings.nodes[0]: one.backup for one in seen.stores}
        lacking = {}
        for name, settings in stores.items():
            cluster = next((one for one in seen.known if settings.nodes[0] in one.services), None)
            if cluster is None or cluster.store is None or seen.is_coordinator(cluster):
                continue
            if Kind.PUT in driver_for(settings.kind).kinds and covered.isdisjoint(settings.nodes):
                usual = suggestions.get(settings.nodes[0], UNTRIED_BACKUP)
                lacking[name] = LackingStore(settings.nodes, usual)
        return lacking

    def _add_checks(self, store: KnownStore) -> None:
        """Add the log patterns of a store's integrity checks to the drafted `checks`.

        Two stores may use one name for different patterns. The later one then gets a prefix.
        """
        for name, pattern in store.checks.items():
            if self.checks.setdefault(name, pattern) != pattern:
                self.checks[f"{store.group}-{name}"] = pattern

    def _add_groups(self, cluster: SeenCluster) -> None:
        if "groups" in self._taken or len(self._seen.nodes_of(cluster.services)) == 1:
            return
        name = cluster.store.group if cluster.store else UNKNOWN_GROUP
        self._add_group(name, cluster.services)
        for role in cluster.store.roles if cluster.store else ():
            members = tuple(service for service, own in cluster.roles.items() if own is role)
            if 1 < len(members) < len(cluster.services):
                self._add_group(f"{name}-{role.name}", members)

    def _add_store(self, cluster: SeenCluster) -> None:
        """Add a store to the drafted description, if `init` has tried a driver on it.

        The store is named after its only service, or after a group that has no other services.
        """
        for store in () if "stores" in self._taken else self._seen.stores:
            nodes = store.settings.nodes
            if cluster.store is None or nodes[0] not in cluster.services:
                continue
            name = self.group_of(cluster.services)
            if name is None or len(self.groups[name]) > len(cluster.services):
                name = nodes[0] if len(nodes) == 1 else self._add_group(cluster.store.group, nodes)
            settings = as_drafted(store.settings)
            if not issubclass(driver_for(settings.kind), DatasetReader):
                settings = msgspec.structs.replace(settings, check_own_data=False)
            if self._seen.is_coordinator(cluster):
                settings = msgspec.structs.replace(settings, rate=0)
            if store.error and not (store.is_rejected or store.regression):
                settings = msgspec.structs.replace(settings, skip=True)
            self._stores[name] = replace(store, settings=settings)

    def _add_group(self, name: str, members: tuple[str, ...]) -> str:
        while name in self.groups or name in self._seen.services:
            name = f"all-{name}"
        self.groups[name] = members
        return name

    def _add_blanks(self, cluster: SeenCluster) -> None:
        seen = self._seen
        keys = ["write", "read", *MIXED_COMMANDS]
        if seen.stores_objects(cluster):
            keys = []
        elif seen.only_gossips(cluster):
            keys = ["state"]
        for service in cluster.services:
            for key in keys if service in seen.with_healthcheck else ["healthy", *keys]:
                self._entries[key][service] = _UNKNOWN

    def _add_commands(self, cluster: SeenCluster) -> None:
        seen = self._seen
        for key in self._entries:
            commands = seen.commands.get(key, {})
            services = [service for service in cluster.services if service in commands]
            if key == "traffic":
                services = services[:1]
            for service in services:
                command = commands[service]
                has_substitute = key == "healthy" and service in seen.with_healthcheck
                if not (command.error and has_substitute):
                    note = cluster.roles[service].notes.get(key, "")
                    self._entries[key][service] = _Entry(command, note)

    # -- what the tests can rely on ----------------------------------------------------------------

    def services_with(self, key: str) -> set[str]:
        """Return the services for which a driver or a command does an operation such as `read`.

        A command that is still a blank does not count.
        """
        own = self._seen.description.commands[key]
        services = {service for service, text in own.items() if text != BLANK_COMMAND}
        services.intersection_update(self._seen.services)  # not the visitor
        for store in self._seen.stores if key in _DRIVEN_KEYS else ():
            if not store.error and (store.has_leader or key != "leader"):
                services.update(store.settings.nodes)
        entries = self._entries[key]
        return services | {service for service in entries if not entries[service].command.error}

    def group_of(self, services: Iterable[str]) -> str | None:
        """Return the name of the description's smallest group with all given services, if any."""
        wanted = set(services)
        names = [name for name, members in self.groups.items() if wanted.issubset(members)]
        return min(names, key=lambda name: len(self.groups[name]), default=None)

    def blanks(self) -> Iterator[str]:
        """Yield a line for each blank of the drafted description, with the reason for it."""
        for name, store in self._stores.items():
            if store.error and not store.regression:
                words = "".join(_blank_login(store).values()) or "`skip: true`"
                yield f"{words} in `stores` of {name}: {store.error}"
        for service, endpoint in self._seen.s3.items():
            if endpoint.error and "s3" not in self._taken:
                yield f"{' and '.join(BLANK_KEYS)} in `s3` of {service}: {endpoint.error}"
        for key, entries in self._entries.items():
            for name, entry in self._by_group(entries).items():
                if entry.command.error and key not in MIXED_COMMANDS:
                    yield f"{BLANK_COMMAND} in `{key}` of {name}: {entry.command.error}"
        if self._needs_traffic:
            yield f"{BLANK_COMMAND} in `traffic`: nothing else would notice a fault"

    @property
    def _needs_traffic(self) -> bool:
        seen = self._seen
        has_probes = (
            seen.clusters or seen.balancer or seen.description.healthy or seen.checked_callers
        )
        return bool(seen.calls) and not has_probes and "traffic" not in self._taken

    def _by_group(self, entries: Mapping[str, _Entry]) -> dict[str, _Entry]:
        """Replace the drafted commands of a group's services with one entry, if they are equal."""
        left = dict(entries)
        named = {}
        for name, members in sorted(self.groups.items(), key=lambda group: -len(group[1])):
            if left.keys() >= set(members):
                commands = [left[member].command for member in members]
                if len({(command.text, not command.error) for command in commands}) == 1:
                    named[name] = left[members[0]]
                    left = {service: left[service] for service in left if service not in members}
        return named | left

    # -- the text ----------------------------------------------------------------------------------

    def text(self, *compose_files: str) -> str:
        """Return the text of the description. `compose_files` are paths from its folder."""
        sections = {
            "copy": self._copy_lines(),
            "may_pause": self._pause_lines(),
            ACCEPT_KEY: self._gap_lines(),
            "stores": self._store_lines(),
            "callers": self.callers.lines(),
            "prepare": self.callers.visitor_lines(),
            "own_data": self._own_data_lines(),
            "groups": self._group_lines(),
            "s3": self._s3_lines(),
            **{key: self._command_lines(key) for key in self._entries},
            "write": itertools.chain(self._command_lines("write"), self._pair_lines()),
            "checks": self._check_lines(),
            "backups": self.backups.lines(),
        }
        blocks = ["\n".join(lines) for key, lines in sections.items() if key not in self._taken]
        body = textwrap.indent("\n\n".join(filter(None, blocks)), "  ")
        files = sequence(compose_files) if len(compose_files) > 1 else scalar(compose_files[0])
        return f"{_HEAD}\n{FOR_KEY}: {files}\n\n{KEY}:\n{body}\n"

    def _store_lines(self) -> Iterator[str]:
        if self._stores:
            yield from comment(_STORES_PURPOSE)
            yield "stores:"
        for name, store in self._stores.items():
            yield from comment(store.error, indent="  ")
            yield f"  {scalar(name)}:"
            yield from (f"    {line}" for line in _setting_lines(store))

    def _pair_lines(self) -> Iterable[str]:
        return () if self._entries["write"] else self.callers.write_lines()

    def _own_data_lines(self) -> Iterator[str]:
        callers = self._seen.drafted_callers
        needed = [service for service, caller in callers.items() if not caller.is_optional]
        if needed and self._seen.description.copy:
            yield from comment(_FILES_PURPOSE)
            yield "own_data:"
            yield from (f"  {scalar(service)}: {{}}" for service in needed)

    def _group_lines(self) -> Iterator[str]:
        """Yield the YAML of a drafted description's `groups`, except those implied by `stores`."""
        implied = {name: store.settings.nodes for name, store in self._stores.items()}
        groups = {name: nodes for name, nodes in self.groups.items() if implied.get(name) != nodes}
        if groups:
            yield "groups:"
        for name, members in groups.items():
            yield f"  {scalar(name)}: {sequence(members)}"

    def _s3_lines(self) -> Iterator[str]:
        if self._seen.s3:
            yield "# Where to upload. The keys must be allowed to create a bucket."
            yield "s3:"
        defaults = S3Settings()
        for service, endpoint in self._seen.s3.items():
            yield from comment(endpoint.error, indent="  ")
            yield f"  {scalar(service)}:"
            for name, value in msgspec.structs.asdict(endpoint.settings).items():
                if value != getattr(defaults, name):
                    yield f"    {name}: {scalar(value)}"

    def _command_lines(self, key: str) -> Iterator[str]:
        entries = self._by_group(self._entries[key])
        if key == "traffic" and self._needs_traffic:
            yield "# Runs on this machine: uses the application, and fails if a service is missing."
            if self._seen.description.copy:
                yield "# A published port of the copy is at http://$$STRAYBIT_SERVICE_PORT."
            yield f"traffic: {BLANK_COMMAND}"
        if key == "leader" and not entries:
            yield from self._optional_leader_lines()
        if not entries:
            return
        for remark in dict.fromkeys([_PURPOSES[key], *(entry.note for entry in entries.values())]):
            yield from comment(remark)
        if key in MIXED_COMMANDS:
            yield from _optional_lines(key, entries)
        else:
            yield from _required_lines(key, entries)

    def _optional_leader_lines(self) -> Iterator[str]:
        for name, entry in self._by_group(self._entries["write"]).items():
            if entry is _UNKNOWN:
                yield "# Optional: a command that succeeds only in the leader, for tests to aim at."
                yield f"# leader: {{{scalar(name)}: {BLANK_COMMAND}}}"
                return

    def _check_lines(self) -> Iterator[str]:
        if self.checks:
            yield "# What a node logs when it rejects a message or a file: regular expressions."
            yield "checks:"
            for name, pattern in self.checks.items():
                yield f"  {name}: {scalar(pattern)}"
        elif self._seen.clusters and "only_checks" not in self._taken:
            yield "# Nodes warn about each other all the time, so no log line counts as a detection"
            yield "# until you name it under `checks`. Tests show the lines that could be one."
            yield "only_checks: true"

    def _copy_lines(self) -> Iterator[str]:
        if self._seen.description.copy:
            yield "# The tests run on a sealed copy of the application. Yours is only read."
            yield "copy: true"
        else:
            yield "# Faults hit your own containers and their data. Remove this to test a copy."
            yield "copy: false"

    def _gap_lines(self) -> Iterator[str]:
        if services := self._seen.idle_services:
            yield "# The copy lacks these services. They have no data, port, caller or callee."
            yield format_acceptance(map(name_service_gap, services))

    def _pause_lines(self) -> Iterator[str]:
        if self._seen.description.may_pause:
            yield "# If your containers never rest, they are paused for the last pass of that copy."
            yield "may_pause: true"


def _setting_lines(store: TriedStore) -> Iterator[str]:
    """Yield the YAML lines of a store's drafted settings.

    A setting that has the driver's default is left out, unless it affects durability.
    """
    settings = store.settings
    defaults = msgspec.structs.asdict(type(settings)(kind="", port=settings.default_port))
    values = msgspec.structs.asdict(settings) | _blank_login(store)
    values["check_own_data"] = values.pop("check_own_data")  # its comment reads best at the end
    for name, value in values.items():
        if name in settings.followers:
            yield from comment(_explain_auto(store, name))
        if name == "proxies" and value:
            yield from comment(_PROXIES_PURPOSE)
        if name == "check_own_data" and value:
            yield from comment(_OWN_DATA_PURPOSE)
        if choices := settings.durability.get(name):
            yield f"{name}: {scalar(value)}  # {choices}"
        elif isinstance(value, tuple) and value:
            yield f"{name}: {sequence(value)}"
        elif isinstance(value, dict) and value:
            pairs = (f"{scalar(service)}: {port}" for service, port in value.items())
            yield f"{name}: {{{', '.join(pairs)}}}"
        elif value not in (None, defaults[name]):
            yield f"{name}: {scalar(value)}"
    if (sign := store.cache_sign) and sign.is_certain:
        yield from comment(f"A cache: {sign.reason}. {_CACHE_PURPOSE}")
        yield "cache: true"
    elif sign:
        yield from comment(f"A cache? {sign.reason[0].upper()}{sign.reason[1:]}. {_MAYBE_CACHE}")
        yield "# cache: true"


def _explain_auto(store: TriedStore, name: str) -> str:
    if (survey := store.survey) is None:
        return ""
    count = len(survey.nodes)
    copied = copy_weakest(store.settings, survey.datasets, node_count=count, stops_all=True)
    value = scalar(getattr(without_auto(store.settings, copied, count), name))
    origin = f"as for {copied[name].origin}" if name in copied else "the default, as you have none"
    return f"auto follows your weakest data. Now that is {value}, {origin}."


def _blank_login(store: TriedStore) -> dict[str, str]:
    names = store.settings.login_names if store.is_rejected else ()
    return {name: BLANK_SECRETS[name] for name in names if name in BLANK_SECRETS}


def _required_lines(key: str, entries: Mapping[str, _Entry]) -> Iterator[str]:
    """Yield the YAML lines of a section of shell commands for a drafted description.

    A command that failed when it was tried is replaced by a blank.
    """
    yield f"{key}:"
    for name, entry in entries.items():
        if entry.command.error:
            yield from comment(entry.command.error, indent="  ")
            yield from (f"  #   {line}" for line in escaped_lines(entry.command.text))
            yield f"  {scalar(name)}: {BLANK_COMMAND}"
        else:
            yield from script_lines(name, entry.command.text)


def _optional_lines(key: str, entries: Mapping[str, _Entry]) -> Iterator[str]:
    """Yield the YAML lines of a commented-out setting whose commands the user may fill in."""
    yield from comment(f"Optional, and left out: {_UNKNOWN.command.error}")
    yield f"# {key}:"
    for name in entries:
        yield from (f"# {line}" for line in script_lines(name, BLANK_COMMAND))
