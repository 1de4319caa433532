"""Every key of the compose specification, and what a copy does with it. This module does no I/O.

Compose gains keys with each release, and any of them may lead to the original or to its host.
So a key gets into a copy only if it is listed here. The source is the schema of compose-go 2.18.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.links import Model


class Treatment(Enum):
    """Whether a key of the user's compose file is kept, dropped or rewritten for a copy."""

    PASSES = auto()
    DROPPED = auto()
    REWRITTEN = auto()
    """The copy gets only the value that `model` makes for it."""
    WAY_OUT = auto()
    """A service that has the key is left out of the copy."""
    BY_VALUE = auto()
    """The copy takes the key, unless `ways_out` finds that its value leads out of the copy."""


@dataclass(frozen=True)
class Section:
    """A section of the compose file format: a setting whose value has nested settings (`keys`).

    The value is a mapping, or a list of mappings. With `is_by_name`, it has one mapping for each
    name that the user has chosen, as `services` does.
    """

    keys: Table
    treatment: Treatment = Treatment.PASSES
    is_by_name: bool = False


Table = Mapping[str, Treatment | Section]

PASSES, DROPPED, REWRITTEN, WAY_OUT, BY_VALUE = Treatment


def _passing(*keys: str) -> dict[str, Treatment | Section]:
    return dict.fromkeys(keys, PASSES)


MOUNT: Table = {
    **_passing("source", "target", "read_only", "consistency"),  # `mounts` replaces the source
    "type": BY_VALUE,
    "bind": Section(
        {
            **_passing("create_host_path", "selinux"),
            "propagation": PASSES,  # to mount anything, it would need SYS_ADMIN
            "recursive": DROPPED,  # it can leave the mounts below a read-only folder writable
        }
    ),
    "volume": Section({**_passing("nocopy", "subpath"), "labels": DROPPED}),
    "tmpfs": Section(_passing("size", "mode")),
    "image": Section(_passing("subpath")),
}

PLACE_IN_NETWORK: Table = {
    **_passing("ipv4_address", "mac_address", "priority", "use_service_name_alias"),
    "aliases": REWRITTEN,
    "driver_opts": DROPPED,
    "gw_priority": DROPPED,
    "interface_name": DROPPED,
    "ipv6_address": DROPPED,
    "link_local_ips": DROPPED,
}

_GRANT = Section(_passing("source", "target", "uid", "gid", "mode"))
_DEVICE_REQUEST: Table = {
    **_passing("capabilities", "count", "driver", "options"),
    "device_ids": BY_VALUE,
}

CONTAINER: Table = {
    # What runs.
    **_passing("command", "entrypoint", "working_dir", "init", "umask", "user", "group_add"),
    **_passing("platform", "runtime", "isolation", "stop_grace_period", "stop_signal"),
    "image": REWRITTEN,
    "pull_policy": REWRITTEN,  # a pull or a build would move the tag of the user's image
    "pull_refresh_after": DROPPED,
    "environment": REWRITTEN,
    "env_file": DROPPED,  # compose has added it to `environment`
    "models": WAY_OUT,
    # Limits.
    **_passing("cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_shares", "cpus"),
    **_passing("cpu_rt_period", "cpu_rt_runtime", "cpuset", "pids_limit", "ulimits", "shm_size"),
    **_passing("mem_limit", "mem_reservation", "mem_swappiness", "memswap_limit"),
    **_passing("oom_kill_disable", "oom_score_adj", "blkio_config", "storage_opt"),
    "cgroup_parent": DROPPED,  # the copy would use up the limits of the original
    # Files.
    **_passing("read_only", "tmpfs"),
    "configs": _GRANT,
    "secrets": _GRANT,
    "volumes": Section(MOUNT, REWRITTEN),
    "volumes_from": BY_VALUE,
    # The network.
    **_passing("hostname", "domainname", "mac_address"),
    "network_mode": BY_VALUE,
    "networks": Section(PLACE_IN_NETWORK, REWRITTEN, is_by_name=True),
    "dns": REWRITTEN,
    "dns_search": REWRITTEN,
    "dns_opt": DROPPED,
    "extra_hosts": REWRITTEN,
    # What other programs see. A balancer or an updater adopts a container by its labels.
    "labels": REWRITTEN,
    "label_file": DROPPED,
    "annotations": DROPPED,
    "logging": Section(_passing("driver", "options"), REWRITTEN),
    # Rights.
    "cap_drop": PASSES,
    "sysctls": PASSES,  # the engine only accepts those of the container's own namespaces
    "uts": PASSES,  # to rename the host, it would need SYS_ADMIN
    "userns_mode": PASSES,  # the owners of its files depend on it
    "cgroup": DROPPED,
    "credential_spec": DROPPED,
    "security_opt": REWRITTEN,
    "cap_add": BY_VALUE,
    "ipc": BY_VALUE,
    "pid": BY_VALUE,
    "gpus": Section(_DEVICE_REQUEST),
    "privileged": WAY_OUT,
    "devices": WAY_OUT,
    "device_cgroup_rules": WAY_OUT,
    "use_api_socket": WAY_OUT,
}
"""The keys that a service shares with a hook that has a container of its own."""

BUILD: Table = {
    **_passing("context", "dockerfile", "dockerfile_inline", "target", "args", "labels"),
    **_passing("cache_from", "no_cache", "no_cache_filter", "provenance", "sbom", "platforms"),
    **_passing("network", "extra_hosts", "ssh", "isolation", "shm_size", "ulimits"),
    "secrets": _GRANT,
    "additional_contexts": REWRITTEN,
    "entitlements": DROPPED,
    "privileged": DROPPED,
    # These would replace the user's other images and caches.
    "cache_to": DROPPED,
    "pull": DROPPED,
    "tags": DROPPED,
}

_ROLLOUT = Section(
    _passing("parallelism", "delay", "failure_action", "monitor", "max_failure_ratio", "order")
)
_RESERVATIONS: Table = {
    **_passing("cpus", "memory", "generic_resources"),
    "devices": Section(_DEVICE_REQUEST),
}
_DEPLOY: Table = {
    **_passing("mode", "endpoint_mode", "replicas"),
    "labels": DROPPED,
    "placement": Section(_passing("constraints", "preferences", "max_replicas_per_node")),
    "resources": Section(
        {
            "limits": Section(_passing("cpus", "memory", "pids")),
            "reservations": Section(_RESERVATIONS),
        }
    ),
    "restart_policy": Section(_passing("condition", "delay", "max_attempts", "window")),
    "rollback_config": _ROLLOUT,
    "update_config": _ROLLOUT,
}

_COMMAND_HOOK = Section(
    {**_passing("command", "user", "working_dir", "environment"), "privileged": WAY_OUT}
)
CONTAINER_HOOK: Table = {**CONTAINER, "per_replica": PASSES}
_HEALTHCHECK = _passing(
    "test", "disable", "interval", "timeout", "retries", "start_period", "start_interval"
)

SERVICE: Table = {
    **CONTAINER,
    **_passing("restart", "scale", "profiles", "attach", "expose", "stdin_open", "tty"),
    "build": Section(BUILD, REWRITTEN),
    "deploy": Section(_DEPLOY),
    "healthcheck": Section(_HEALTHCHECK),
    "depends_on": Section(_passing("condition", "required", "restart"), is_by_name=True),
    "links": PASSES,
    "pre_start": Section(CONTAINER_HOOK, REWRITTEN),
    "post_start": _COMMAND_HOOK,
    "pre_stop": _COMMAND_HOOK,
    "container_name": DROPPED,
    "develop": DROPPED,
    "extends": DROPPED,  # compose has resolved it
    "external_links": DROPPED,
    "ports": DROPPED,
    "provider": WAY_OUT,
    "use_api_socket": REWRITTEN,  # it gets a view, and no login for a registry
}

_NETWORK: Table = {
    "name": REWRITTEN,
    "external": REWRITTEN,
    **dict.fromkeys(("driver", "driver_opts", "ipam", "labels"), DROPPED),
    **dict.fromkeys(("internal", "attachable", "enable_ipv4", "enable_ipv6"), DROPPED),
}
_VOLUME: Table = {
    **dict.fromkeys(("name", "external", "driver_opts"), REWRITTEN),
    **dict.fromkeys(("driver", "labels"), DROPPED),
}
_CONTENT: Table = {
    **_passing("name", "file", "environment", "external"),
    "labels": DROPPED,
    "template_driver": WAY_OUT,
}
CONTENTS: Mapping[str, Table] = {
    "configs": {**_CONTENT, "content": PASSES},
    "secrets": {**_CONTENT, "driver": WAY_OUT, "driver_opts": WAY_OUT},
}

FILE: Table = {
    "name": REWRITTEN,
    "services": Section(SERVICE, REWRITTEN, is_by_name=True),
    "networks": Section(_NETWORK, REWRITTEN, is_by_name=True),
    "volumes": Section(_VOLUME, REWRITTEN, is_by_name=True),
    "configs": Section(CONTENTS["configs"], REWRITTEN, is_by_name=True),
    "secrets": Section(CONTENTS["secrets"], REWRITTEN, is_by_name=True),
    "include": DROPPED,  # compose has resolved it
    "jobs": DROPPED,
    "models": DROPPED,
    "version": DROPPED,
}


def passing(settings: Model, table: Table) -> dict[str, Any]:
    """Return the settings of a compose file section that a copy takes over unchanged."""
    kept = {}
    for key, value in settings.items():
        rule = table.get(key)
        if rule in (PASSES, BY_VALUE):
            kept[key] = value
        elif isinstance(rule, Section) and rule.treatment is PASSES:
            kept[key] = _passing_in(value, rule)
    return kept


def _passing_in(value: object, section: Section) -> object:
    if isinstance(value, list):
        return [_passing_in(entry, section) for entry in value]
    if not isinstance(value, Mapping):
        return value
    if section.is_by_name:
        return {name: passing(entry or {}, section.keys) for name, entry in value.items()}
    return passing(value, section.keys)


@dataclass(frozen=True)
class Setting:
    """One key of a compose file, with its value and the `parents` under which it is nested.

    `treatment` says what a copy does with it, and is None if straybit does not know the key.
    """

    parents: tuple[str, ...]
    key: str
    value: Any
    treatment: Treatment | None

    @property
    def path(self) -> str:
        """The dotted path of a key in the compose file, such as `services.web.build.tags`."""
        return ".".join((*self.parents, self.key))


def list_settings(value: object, table: Table, parents: tuple[str, ...] = ()) -> Iterator[Setting]:
    """Yield each setting in a part of a compose file, recursively, apart from the `x-` keys."""
    if isinstance(value, list):
        for entry in value:
            yield from list_settings(entry, table, parents)
    if not isinstance(value, Mapping):
        return
    for key, inner in value.items():
        rule = table.get(key)
        if key.startswith("x-"):
            continue
        if not isinstance(rule, Section):
            yield Setting(parents, key, inner, rule)
        elif rule.is_by_name and isinstance(inner, Mapping):
            for name, entry in inner.items():
                yield from list_settings(entry, rule.keys, (*parents, key, name))
        else:
            yield from list_settings(inner, rule.keys, (*parents, key))


def require_known_keys(model: Model) -> None:
    """Raise TargetError if a compose file has a key that straybit does not know."""
    unknown = {one.path for one in list_settings(model, FILE) if one.treatment is None}
    if unknown:
        names = ", ".join(f"`{path}`" for path in sorted(unknown))
        raise TargetError(
            f"straybit does not know {names} in the compose file, and makes no copy with a key "
            "that might lead to your own containers or files. Upgrade straybit, or remove the key."
        )
