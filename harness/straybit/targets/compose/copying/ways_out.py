"""The settings with which a service could reach beyond a copy. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from straybit.targets.compose.description.links import Model

_NAMESPACES = ("network_mode", "pid", "ipc")
_CAPABILITIES = {"SYS_ADMIN", "SYS_MODULE", "SYS_RAWIO", "DAC_READ_SEARCH", "ALL"}
"""Those with which a container can get at the files of its host."""


def find_ways_out(service: Model) -> Iterator[str]:
    """Yield each such setting as a clause, such as "it is `privileged`". This ignores mounts."""
    for key in _NAMESPACES:
        mode = service.get(key) or ""
        if mode == "host":
            yield f"it has `{key}: host`"
        elif mode.startswith("container:"):
            yield f"its `{key}` is that of a container outside the application"
    if any(entry.startswith("container:") for entry in service.get("volumes_from") or ()):
        yield "it has the volumes of a container outside the application"
    hooks = [*(service.get("post_start") or ()), *(service.get("pre_stop") or ())]
    if any(one.get("privileged") for one in (service, *hooks)):
        yield "it is `privileged`"
    for key in ("devices", "device_cgroup_rules", "use_api_socket", "provider", "models"):
        if service.get(key):
            yield f"it has `{key}`"
    for capability in dangerous_capabilities(service.get("cap_add") or ()):
        yield f"it has the capability {capability}"


def dangerous_capabilities(added: Iterable[str]) -> list[str]:
    """Return those of some capabilities that lead out of a container."""
    return sorted({one.upper().removeprefix("CAP_") for one in added} & _CAPABILITIES)


def lenders_of(service: Model) -> list[str]:
    """Return the services whose namespaces or volumes a service uses."""
    modes = (service.get(key) or "" for key in _NAMESPACES)
    lenders = [mode.removeprefix("service:") for mode in modes if mode.startswith("service:")]
    entries = (one for one in service.get("volumes_from") or () if not one.startswith("container:"))
    return lenders + [entry.partition(":")[0] for entry in entries]


def with_borrowers(reasons: Mapping[str, str], services: Model) -> dict[str, str]:
    """Add the services that cannot exist without those that are left out for these reasons."""
    left_out = dict(reasons)
    names = list(left_out)
    for lender in names:
        for name, service in services.items():
            if name not in left_out and lender in lenders_of(service):
                left_out[name] = f"it needs the container of {lender}"
                names.append(name)
    return left_out
