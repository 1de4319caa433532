"""Parse the `x-straybit` key of a compose file: settings that straybit cannot infer."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

import msgspec

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import VISITOR, name_visit, names_visitor
from straybit.inputs.advice import permission
from straybit.inputs.units import parse_duration
from straybit.quoting import gate
from straybit.quoting.dollars import unescape_dollars
from straybit.stores.settings import StoreSettings
from straybit.targets.compose.description import backups, callers, forms, own_data, reach, stores
from straybit.targets.compose.description.backups import BackupSettings
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.description.errors import DescriptionError, shown, unknown_key
from straybit.targets.compose.description.files import find_dropped_key
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit.targets.compose.description.source import Source
from straybit_faults.names import suggest_alternatives

KEY = "x-straybit"
FILES_KEY = f"{KEY}-files"
"""The key of a parsed compose configuration that lists the files it was read from, if known."""
_FOR_VISITOR = ("prepare", "healthy", "traffic")
_PAIR = ("write", "read")
"""The two commands of which the visitor may have several pairs, as in `visitor/upload`."""
IGNORED_KEYS = ("may_restore", "copy_mounts")
"""The settings of old descriptions that are now ignored: permissions that a copy does not need."""

T = TypeVar("T")


MIN_LIFETIME_S = 5.0


class S3Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The description's settings for connecting to a service that speaks S3.

    `port` is inside its container. With `https`, straybit's client uses TLS, and verifies no
    certificate. With `keys_from`, the access key and the secret key may name variables of that
    service's container, such as `$PASSWORD`. With `anonymous`, requests are not signed.
    """

    access_key: str = ""
    secret_key: str = ""
    port: int | None = None
    region: str = "us-east-1"
    https: bool = False
    keys_from: str = ""
    anonymous: bool = False

    def __repr__(self) -> str:
        return f"S3Settings(port={self.port})"  # a traceback must show no key


class TlsSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The paths of a TLS server's certificate and private key in its container.

    straybit's proxy uses them to end that server's TLS connections. Without them, it uses a
    throwaway certificate.
    """

    certificate: str = ""
    key: str = ""


class Description(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An application's description, parsed from `x-straybit`: the user's commands and settings.

    `reset` has commands that prepare each run of the test.
    `state` has commands that print the data stored by the test.
    `notices` has patterns for the lines of a log that report damage.
    `may_damage` names servers outside the application that may receive corrupted values.
    `traffic` exercises the application in trials: one command for this machine, or by service.
    `may_restart` names services that may be restarted although that loses a tmpfs or a port.
    `s3` describes the services that speak S3.
    `checks` has, by the name of each check, the pattern of the line that it logs when it fails.
    `healthy` has commands that succeed while their node works.
    `groups` has the services of each group. In a file, a group can stand for its services.
    `tls` names the services whose TLS the proxies end.
    `sqlite` has the path of each service's SQLite database.
    `exclude` has the tables that are not compared, with the wildcards of a shell.
    `write` has commands that store the id `$ID`, and succeed if that was acknowledged.
    `read` has commands that print every stored id. That of the visitor may ask for only one.
    `visits` has the files of the visits that the visitor replays, relative to the description.
    `put`, `get` and `delete` have commands that store `$VALUE` under `$KEY`, print it, remove it.
    `leader` has commands that succeed only in the leader.
    `keeps_data_for` is the age, such as `40s`, from which the ids of `write` may expire.
    `stores` has the stores that straybit has a driver for, by their names.
    `add_volumes` has the folders of each service that get a volume in a copy, if they have none.
    `callers` has the services of the application that must work again after a fault.
    `backups` has the commands that back up and restore each store, group or service.
    With `only_checks`, other complaints in a log are no detections, even without any `checks`.
    Unless `copy` is false, the tests run on a sealed copy of the application.
    With `may_pause`, the original may be paused for that, if it never rests.
    `may_call` has the hosts outside that the copy may call.
    `prepare` has commands that run once on each copy: one for the visitor, or by service.
    `own_data` has the services whose files and SQLite databases must survive.
    `accept_gaps` names what the tests may pass without, such as `service:proxy`.
    With `up_at_boot`, something else, such as systemd, runs `docker compose up` after a reboot.
    """

    reset: dict[str, str] = {}
    state: dict[str, str] = {}
    notices: dict[str, str] = {}
    may_damage: tuple[str, ...] = ()
    traffic: str | dict[str, str] = ""
    may_restart: tuple[str, ...] = ()
    s3: dict[str, S3Settings] = {}
    checks: dict[str, str] = {}
    healthy: dict[str, str] = {}
    groups: dict[str, tuple[str, ...]] = {}
    tls: dict[str, TlsSettings] = {}
    sqlite: dict[str, str] = {}
    exclude: dict[str, tuple[str, ...]] = {}
    write: dict[str, str] = {}
    read: dict[str, str] = {}
    leader: dict[str, str] = {}
    keeps_data_for: str | float | None = None
    only_checks: bool = False
    put: dict[str, str] = {}
    get: dict[str, str] = {}
    delete: dict[str, str] = {}
    stores: dict[str, StoreSettings] = {}
    add_volumes: dict[str, tuple[str, ...]] = {}
    callers: dict[str, CallerSettings] = {}
    backups: dict[str, BackupSettings] = {}
    copy: bool = True
    may_pause: bool = False
    may_call: tuple[str, ...] = ()
    prepare: str | dict[str, str] = {}
    own_data: dict[str, OwnDataSettings] = {}
    accept_gaps: tuple[str, ...] = ()
    up_at_boot: bool = False
    visits: str | tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.keeps_data_s is not None and self.keeps_data_s < MIN_LIFETIME_S:
            raise ValueError(f"data must last for {MIN_LIFETIME_S:g} s, or no trial can check it")

    @property
    def keeps_data_s(self) -> float | None:
        """The age in seconds from which written data may expire, or None. Raises ValueError."""
        return None if self.keeps_data_for is None else parse_duration(str(self.keeps_data_for))

    @property
    def commands(self) -> dict[str, Mapping[str, str]]:
        """The description's shell commands for containers, by setting (like `read`) and service."""
        return {
            "prepare": {VISITOR: self.prepare} if isinstance(self.prepare, str) else self.prepare,
            "healthy": self.healthy,
            "write": self.write,
            "read": self.read,
            "put": self.put,
            "get": self.get,
            "delete": self.delete,
            "leader": self.leader,
            "state": self.state,
            "reset": self.reset,
            "traffic": {} if isinstance(self.traffic, str) else self.traffic,
        }

    @property
    def visit_files(self) -> list[tuple[str, str]]:
        """The name and the file of each recorded visit that the description lists.

        The workload writes through each visit as it would through a node, under a name such as
        `visitor/upload`.
        """
        names = [self.visits] if isinstance(self.visits, str) else self.visits
        return [(name_visit(name, is_alone=VISITOR not in self.write), name) for name in names]

    @property
    def driven(self) -> dict[str, StoreSettings]:
        """The settings of the store that each service runs, for the services that have a driver."""
        return {service: store for store in self.stores.values() for service in store.nodes}

    @property
    def replica_sets(self) -> list[Collection[str]]:
        """The sets of services that are replicas of each other, according to the description.

        Those are the nodes of one store, and services with the same `read`, `get` or `state`
        command.
        """
        sets: list[Collection[str]] = [store.nodes for store in self.stores.values()]
        for commands in (self.read, self.get, self.state):
            for command in set(commands.values()):
                sets.append([service for service, own in commands.items() if own == command])
        return sets

    @property
    def described_services(self) -> set[str]:
        """The services that the description mentions as stores, as callers, or with a command."""
        proxies = (store.proxies for store in self.stores.values())
        named = [*self.commands.values(), *self.groups.values(), *proxies]
        return set(self.driven).union(self.s3, self.callers, *named)

    @property
    def has_store(self) -> bool:
        """Whether the description gives the workload a way to write data."""
        return bool(self.s3 or self.write or self.put or self.stores or self.visits)

    @property
    def describes_cluster(self) -> bool:
        """Whether the description suggests nodes that talk to each other by themselves.

        Replicas do so. The signs are `healthy`, `groups`, `stores`, `checks`, or `traffic` by
        service.
        """
        has_nodes = self.healthy or self.groups or self.stores
        return bool(has_nodes or self.checks or isinstance(self.traffic, dict))


_EXAMPLES = {
    "reset": "{db: COMMAND}",
    "state": "{db: COMMAND}",
    "notices": "{worker: PATTERN}",
    "may_damage": "[HOST]",
    "traffic": "COMMAND",
    "may_restart": "[db]",
    "s3": '{lb: {access_key: "KEY", secret_key: "SECRET"}}',
    "checks": "{gossip-crc: PATTERN}",
    "healthy": "{node-1: COMMAND}",
    "groups": "{eu: [node-1, node-2]}",
    "tls": "{db: {certificate: PATH, key: PATH}}",
    "sqlite": "{web: PATH}",
    "exclude": "{db: [TABLE]}",
    "write": "{nodes: COMMAND $$ID}",
    "read": "{nodes: COMMAND}",
    "leader": "{nodes: COMMAND}",
    "keeps_data_for": "40s",
    "only_checks": "true",
    "put": "{nodes: COMMAND $$KEY $$VALUE}",
    "get": "{nodes: COMMAND $$KEY}",
    "delete": "{nodes: COMMAND $$KEY}",
    "stores": stores.EXAMPLE,
    "add_volumes": "{db: [/data]}",
    "callers": callers.EXAMPLE,
    "backups": backups.EXAMPLE,
    "copy": "false",
    "may_pause": "true",
    "may_call": reach.EXAMPLE,
    "prepare": "COMMAND",
    "own_data": own_data.EXAMPLE,
    "accept_gaps": "[service:proxy]",
    "up_at_boot": "true",
    "visits": "[visit.yaml]",
}
"""The form of each key's value, for error messages."""

_OTHER_KEYS_BY_SERVICE = (
    "notices",
    "may_restart",
    "s3",
    "tls",
    "sqlite",
    "exclude",
    "add_volumes",
    "callers",
    "own_data",
)
"""The keys that name services, apart from commands and `stores`."""


def description_in(model: Model, overrides: Description) -> Description:
    """Return the description in a compose file, combined with `overrides`. Raises TargetError."""
    try:
        return _combine(model, overrides)
    except DescriptionError as error:
        raise TargetError(_with_line(error, model)) from None


def _with_line(error: DescriptionError, model: Model) -> str:
    source = Source([Path(name) for name in model.get(FILES_KEY, ())])
    # The mistake may also be in an option of the command line.
    is_in_file = source.find([KEY, *error.path[:1]])
    entry = source.find_nearest([KEY, *error.path]) if is_in_file else None
    return f"{str(error).rstrip('.')}. See {entry.place}." if entry else str(error)


def _combine(model: Model, overrides: Description) -> Description:
    in_file = description_as_written(model)
    _learn_secrets(in_file)
    _learn_secrets(overrides)
    groups = in_file.groups | stores.implied_groups(
        in_file.stores, in_file.groups, model["services"]
    )
    _validate_groups(groups, in_file, model)
    traffic = overrides.traffic or in_file.traffic
    may_restart = dict.fromkeys(in_file.may_restart + overrides.may_restart)
    exclude = _by_service(in_file.exclude, groups)
    for service, tables in _by_service(overrides.exclude, groups).items():
        exclude[service] = exclude.get(service, ()) + tables
    description = Description(
        reset=_by_service(in_file.reset, groups) | _by_service(overrides.reset, groups),
        state=_by_service(in_file.state, groups) | _by_service(overrides.state, groups),
        notices=_by_service(in_file.notices, groups) | _by_service(overrides.notices, groups),
        may_damage=in_file.may_damage + overrides.may_damage,
        traffic=traffic if isinstance(traffic, str) else _by_service(traffic, groups),
        may_restart=tuple(_by_service(may_restart, groups)),
        s3=_by_service(in_file.s3, groups),
        checks=in_file.checks,
        healthy=_by_service(in_file.healthy, groups),
        groups=groups,
        tls=_by_service(in_file.tls, groups) | _by_service(overrides.tls, groups),
        sqlite=_by_service(in_file.sqlite, groups) | _by_service(overrides.sqlite, groups),
        exclude=exclude,
        write=_by_service(in_file.write, groups),
        read=_by_service(in_file.read, groups),
        put=_by_service(in_file.put, groups),
        get=_by_service(in_file.get, groups),
        delete=_by_service(in_file.delete, groups),
        leader=_by_service(in_file.leader, groups),
        stores=stores.with_services(in_file.stores, groups),
        add_volumes=_points_by_service(in_file.add_volumes, groups),
        callers=_by_service(in_file.callers, groups),
        own_data=_by_service(in_file.own_data, groups),
        backups=in_file.backups,
        copy=in_file.copy and overrides.copy,
        may_pause=in_file.may_pause or overrides.may_pause,
        may_call=in_file.may_call,
        prepare=_by_service(in_file.commands["prepare"], groups),
        keeps_data_for=in_file.keeps_data_for,
        only_checks=in_file.only_checks,
        accept_gaps=in_file.accept_gaps,
        up_at_boot=in_file.up_at_boot,
        visits=in_file.visits,
    )
    _validate(description, model)
    return description


def _learn_secrets(description: Description) -> None:
    """Register the secrets in a description's commands, so that reports mask them.

    A client program may repeat its arguments in an error.
    """
    commands = [description.traffic] if isinstance(description.traffic, str) else []
    for by_service in description.commands.values():
        commands += by_service.values()
    for backup in description.backups.values():
        for by_service in backup.commands("", {}).values():
            commands += by_service.values()
    for command in commands:
        gate.learn_shell_command(command)
    for endpoint in description.s3.values():
        if not endpoint.keys_from:
            gate.learn_secret(endpoint.secret_key)


def _by_service(values: Mapping[str, T], groups: Mapping[str, Sequence[str]]) -> dict[str, T]:
    """Expand settings that are keyed by a group of services into settings for each service.

    A service's own entry takes precedence.
    """
    expanded = {}
    for name, value in values.items():
        for service in groups.get(name, [name]):
            expanded[service] = values.get(service, value)
    return expanded


def _points_by_service(
    values: Mapping[str, Sequence[str]], groups: Mapping[str, Sequence[str]]
) -> dict[str, tuple[str, ...]]:
    return {
        service: tuple(point.rstrip("/") for point in points)
        for service, points in _by_service(values, groups).items()
    }


def describe_ignored(files: Sequence[Path]) -> Iterator[str]:
    """Yield a warning for each place in the compose files where a description is not read."""
    for place in find_dropped_key(KEY, files):
        yield f"{KEY} {place} is not read. Move it to the top level of {files[0].name}."


def refuse_hosts(sources: Mapping[str, str], advice: str = "") -> None:
    """Raise EngineError about the first of the given outside hosts, if there is any.

    The application uses those hosts, so a fault could damage their data. `sources` has each host
    with where it was found.
    """
    if not sources:
        return
    host, source = next(iter(sources.items()))
    raise EngineError(
        f"{source} {host}, where wrong values could damage data. "
        f"Allow that {permission('may_damage', sources)}. {advice}".rstrip()
    )


def description_as_written(model: Model) -> Description:
    """Parse the description in a compose configuration, without expanding groups of services.

    Raises TargetError.
    """
    # Compose escapes each dollar sign as `$$` in its output, so undo that.
    unescaped = unescape_dollars(json.dumps(model.get(KEY) or {}))
    values = json.loads(unescaped)
    if not isinstance(values, dict):
        raise DescriptionError(f"{KEY} must be a mapping. Its keys are {', '.join(_EXAMPLES)}.")
    values = {key: value for key, value in values.items() if key not in IGNORED_KEYS}
    types = forms.field_types(Description)
    for key, value in values.items():
        if key not in types:
            raise unknown_key(KEY, [key], value, types)
    values |= {key: {VISITOR: values[key]} for key in _PAIR if isinstance(values.get(key), str)}
    described = stores.parse_stores(values.pop("stores", None) or {})
    values = {key: forms.as_meant(value, types[key], [key]) for key, value in values.items()}
    for key, value in values.items():
        try:
            # Not strict, because compose turns `port: ${PORT}` into text.
            msgspec.convert({key: value}, Description, strict=False)
        except msgspec.ValidationError as error:
            problem = str(error).replace(repr(value), repr(shown(str(value))))
            message = f"{KEY}: {problem}. Write `{key}: {_EXAMPLES[key]}`."
            raise DescriptionError(message, [key]) from None
    return msgspec.structs.replace(
        msgspec.convert(values, Description, strict=False), stores=described
    )


def _validate_groups(
    groups: Mapping[str, Sequence[str]], in_file: Description, model: Model
) -> None:
    for group, members in groups.items():
        path = ["groups", group] if group in in_file.groups else ["stores", group, "nodes"]
        if group in model["services"]:
            message = f"groups: {group!r} is the name of a service; choose another name."
            raise DescriptionError(message, path)
        if not members:
            raise DescriptionError(f"groups: {shown(group)!r} has no services.", path)
        _require_known(members, list(model["services"]), path)


def _validate(description: Description, model: Model) -> None:
    _validate_patterns(description)
    _require_pairs(description)
    if VISITOR not in model["services"]:
        _require_visitors_pairs(description)
    reach.parse_hosts(description.may_call)
    for mistake in stores.find_mistakes(description.stores, description.groups, model["services"]):
        raise mistake
    for mistake in callers.find_mistakes(description.callers, description.stores):
        raise mistake
    for mistake in own_data.find_mistakes(description.own_data, is_copy=description.copy):
        raise mistake
    for mistake in backups.find_mistakes(
        description.backups, [*model["services"], *description.groups]
    ):
        raise mistake

    names_by_key: dict[str, Iterable[str]] = {**description.commands, "stores": description.driven}
    for key in _OTHER_KEYS_BY_SERVICE:
        names_by_key[key] = getattr(description, key)
    for key, names in names_by_key.items():
        visitors = [VISITOR] if key in (*_FOR_VISITOR, *_PAIR) else []
        if key in _PAIR and VISITOR not in model["services"]:
            visitors += filter(names_visitor, names)
        _require_known(names, [*model["services"], *description.groups, *visitors], [key])
    key_holders = [settings.keys_from for settings in description.s3.values() if settings.keys_from]
    _require_known(key_holders, list(model["services"]), ["s3"])
    for service, points in description.add_volumes.items():
        if not all(point.startswith("/") for point in points):
            message = f"add_volumes: write the whole path of a folder in {service}, such as /data."
            raise DescriptionError(message, ["add_volumes", service])


def _validate_patterns(description: Description) -> None:
    for key, patterns in (("notices", description.notices), ("checks", description.checks)):
        for name, pattern in patterns.items():
            try:
                re.compile(pattern)
            except re.error as error:
                message = f"{key}: {gate.mask(pattern)!r} is not a regular expression: {error}"
                raise DescriptionError(message, [key, name]) from None
    for check, pattern in description.checks.items():
        if re.search(pattern, ""):
            message = f"checks: the pattern of {check}, {gate.mask(pattern)!r}, matches any line."
            raise DescriptionError(message, ["checks", check])


def _require_pairs(description: Description) -> None:
    commands = description.commands
    for first, second in (("write", "read"), ("put", "get")):
        if bool(commands[first]) != bool(commands[second]):
            missing = second if commands[first] else first
            raise DescriptionError(
                f"`{first}` and `{second}` need each other. Add `{missing}: {_EXAMPLES[missing]}`.",
                [first if commands[first] else second],
            )
    if description.delete and description.delete.keys() != description.put.keys():
        raise DescriptionError("`delete` must name the same services as `put`.", ["delete"])


def _require_visitors_pairs(description: Description) -> None:
    for name in filter(names_visitor, description.write.keys() ^ description.read.keys()):
        present, missing = _PAIR if name in description.write else _PAIR[::-1]
        raise DescriptionError(
            f"`{present}` has {name}, so `{missing}` needs that, too.", [present]
        )


def _require_known(names: Iterable[str], known: Sequence[str], path: Sequence[str]) -> None:
    for name in names:
        if name not in known:
            suggestion = suggest_alternatives(name, known, "there are")
            message = f"There is no service {shown(name)!r}; {suggestion}"
            raise DescriptionError(message, [*path, name])
