"""The settings with which a service could reach beyond a copy. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import product

from straybit.targets.compose.copying import keys
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.copying.view.sockets import is_manager, is_socket_proxy
from straybit.targets.compose.description.links import Model

_NAMESPACES = ("network_mode", "pid", "ipc")
_MOUNT_TYPES = ("bind", "volume", "tmpfs", "image")
_CAPABILITIES = {
    *("AUDIT_CONTROL", "AUDIT_READ", "AUDIT_WRITE", "BLOCK_SUSPEND", "CHECKPOINT_RESTORE", "CHOWN"),
    *("DAC_OVERRIDE", "FOWNER", "FSETID", "IPC_LOCK", "IPC_OWNER", "KILL", "LEASE"),
    *("LINUX_IMMUTABLE", "MAC_OVERRIDE", "MKNOD", "NET_ADMIN", "NET_BIND_SERVICE", "NET_BROADCAST"),
    *("NET_RAW", "PERFMON", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYSLOG", "SYS_BOOT"),
    *("SYS_CHROOT", "SYS_NICE", "SYS_PACCT", "SYS_PTRACE", "SYS_RESOURCE", "SYS_TTY_CONFIG"),
    "WAKE_ALARM",
}
"""The capabilities with which a container cannot change its host's files, kernel or clock."""


def find_ways_out(service: Model) -> Iterator[str]:
    """Yield a phrase for each compose setting with which a service could escape from a copy.

    An example is "it has `devices`". Mounted paths are not checked here.
    """
    if is_manager(service):
        yield "it changes containers through the engine's socket"
    if is_socket_proxy(service):
        service = {**service, "privileged": False}
    for setting in keys.list_settings(service, keys.SERVICE):
        if setting.value and setting.treatment is keys.WAY_OUT:
            yield f"it has `{setting.path}`"
        elif setting.value and setting.treatment is keys.BY_VALUE:
            yield from _judge_value(setting)


def _judge_value(setting: keys.Setting) -> Iterator[str]:
    path, value = setting.path, setting.value
    match setting.key:
        case "network_mode" | "pid" | "ipc" if value.startswith("container:"):
            yield f"its `{path}` is that of a container outside the application"
        case "network_mode" | "pid" | "ipc" if value == "host":
            yield f"it has `{path}: host`"
        case "volumes_from" if any(entry.startswith("container:") for entry in value):
            yield f"its `{path}` names a container outside the application"
        case "cap_add":
            for capability in dangerous_capabilities(value):
                yield f"it has the capability {capability}"
        case "type" if value not in _MOUNT_TYPES:
            yield f"it has a mount of the type {value}"
        case "device_ids" if any(map(_is_other_than_gpu, value)):
            yield f"its `{path}` names a device that is no GPU"


def _is_other_than_gpu(device: str) -> bool:
    """Return whether an entry of a compose service's `device_ids` may name a device that is no GPU.

    A name of the Container Device Interface, `VENDOR/CLASS=NAME`, can stand for any device.
    """
    kind, has_name, _ = device.partition("=")
    return bool(has_name) and not kind.endswith("/gpu")


def dangerous_capabilities(added: Iterable[str]) -> list[str]:
    """Return those of a container's added Linux capabilities that may let it escape to its host."""
    return sorted({one.upper().removeprefix("CAP_") for one in added} - _CAPABILITIES)


def has_driver(kind: str, content: Model) -> bool:
    """Return whether a Docker plugin provides a compose file's config or secret."""
    settings = keys.list_settings(content, keys.CONTENTS[kind])
    return any(one.value and one.treatment is keys.WAY_OUT for one in settings)


def find_users_of_drivers(model: Model) -> Iterator[tuple[str, str]]:
    """Yield each service that gets a compose config or secret from a Docker plugin.

    Each comes with a phrase that says so, as the reason to leave it out of a copy.
    """
    for name, service in model["services"].items():
        for container, kind in product(with_hooks(service), keys.CONTENTS):
            for grant in container.get(kind) or ():
                if has_driver(kind, model[kind][grant["source"]]):
                    yield name, f"it uses `{kind}.{grant['source']}`, which has a driver"


def lenders_of(service: Model) -> list[str]:
    """Return the other services whose namespaces or volumes a compose service shares.

    Its `pre_start` hooks count, too.
    """
    lenders = []
    for container in with_hooks(service):
        modes = (container.get(key) or "" for key in _NAMESPACES)
        lenders += [mode.removeprefix("service:") for mode in modes if mode.startswith("service:")]
        entries = container.get("volumes_from") or ()
        lenders += [one.partition(":")[0] for one in entries if not one.startswith("container:")]
    return lenders


def with_borrowers(reasons: Mapping[str, str], services: Model) -> dict[str, str]:
    """Add to the services left out of a copy those that share their namespaces or volumes.

    Both `reasons` and the result have the reason for each service.
    """
    left_out = dict(reasons)
    names = list(left_out)
    for lender in names:
        for name, service in services.items():
            if name not in left_out and lender in lenders_of(service):
                left_out[name] = f"it needs the container of {lender}"
                names.append(name)
    return left_out
