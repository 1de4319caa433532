"""The settings that a container has, where its compose file has others by now. No I/O.

The engine reports a container's settings mixed with the defaults of its image.
So a setting has changed if the file and that image together would not give what the container has.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from straybit.backends.containers.details import Config, ContainerDetails
from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.copying.health_checks import parse_duration
from straybit.targets.compose.copying.identity import generated_host_name
from straybit.targets.compose.description.links import Model

_ADDED_BY_TOOLS = frozenset(
    {
        *("HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "ALL_PROXY", "NO_PROXY"),  # the client's config
        "DOCKER_CONFIG",  # `use_api_socket`
        *("CONTAINER", "HOME", "HOSTNAME", "PATH", "TERM"),  # Podman
    }
)
_DEFAULT_SIGNAL = "SIGTERM"

Setting = tuple[str, Any]


def settings_as_created(service: Model, container: ContainerDetails, image: Config) -> Model:
    """Return the compose settings to override so that a service matches its existing container.

    `image` has the defaults of the container's image.
    """
    settings = dict(_compare_program(service, container.config, image))
    settings.update(_compare_host(service, container))
    environment = _environment_as_created(service, container.config, image)
    if environment != (service.get("environment") or {}):
        settings["environment"] = environment
    return {**settings, **policy_as_created(service, container)}


def policy_as_created(service: Model, container: ContainerDetails) -> Model:
    """Return a container's restart policy as a compose setting, if the compose file has another.

    They may differ after `docker update`.
    """
    if (service.get("deploy") or {}).get("restart_policy"):
        return {}
    policy = container.host_config.restart_policy
    actual = policy.name or "no"
    if policy.name == "on-failure" and policy.maximum_retry_count:
        actual += f":{policy.maximum_retry_count}"
    written = (service.get("restart") or "no").removesuffix(":0")
    return {} if actual == written else {"restart": actual}


def list_changed_variables(old: Model, new: Model) -> list[str]:
    """Return the environment variables, by name, in which two versions of a service differ."""
    before, after = old.get("environment") or {}, new.get("environment") or {}
    return sorted(name for name in {*before, *after} if before.get(name) != after.get(name))


def _compare_program(service: Model, actual: Config, image: Config) -> Iterator[Setting]:
    entrypoint, command = _words(actual.entrypoint), _words(actual.cmd)
    has_entrypoint = service.get("entrypoint") is not None
    expected_entrypoint = _words(service["entrypoint"] if has_entrypoint else image.entrypoint)
    default_command = () if has_entrypoint and expected_entrypoint else image.cmd
    written_command = _unescaped(service.get("command") or ())
    if has_entrypoint:
        expected_entrypoint = _unescaped(expected_entrypoint)
    if entrypoint != expected_entrypoint:
        yield "entrypoint", list(map(escape_dollars, entrypoint))
    if entrypoint != expected_entrypoint or command != (written_command or _words(default_command)):
        yield "command", list(map(escape_dollars, command))

    if actual.user != (service.get("user") or image.user):
        yield "user", actual.user
    folder = service.get("working_dir") or image.working_dir
    if PurePosixPath("/", actual.working_dir) != PurePosixPath("/", folder):
        yield "working_dir", escape_dollars(actual.working_dir)
    signal = service.get("stop_signal") or image.stop_signal or _DEFAULT_SIGNAL
    if isinstance(actual.stop_signal, str) and (actual.stop_signal or _DEFAULT_SIGNAL) != signal:
        yield "stop_signal", actual.stop_signal
    period = service.get("stop_grace_period")
    if period and int(parse_duration(period)) != actual.stop_timeout:
        yield "stop_grace_period", actual.stop_timeout and f"{actual.stop_timeout}s"


def _compare_host(service: Model, container: ContainerDetails) -> Iterator[Setting]:
    host = container.host_config
    if host.init != bool(service.get("init")):
        yield "init", host.init
    if host.readonly_rootfs != bool(service.get("read_only")):
        yield "read_only", host.readonly_rootfs

    points = {entry.partition(":")[0] for entry in service.get("tmpfs") or ()}
    if points != host.tmpfs.keys():
        yield "tmpfs", [":".join(filter(None, entry)) for entry in host.tmpfs.items()]

    has_own_name = not (service.get("uts") or host.network_mode.startswith(("container:", "host")))
    is_generated = container.config.hostname == generated_host_name(container.id)
    if has_own_name and service.get("hostname") != container.config.hostname:
        yield "hostname", None if is_generated else container.config.hostname


def _environment_as_created(service: Model, actual: Config, image: Config) -> dict[str, Any]:
    """Return the compose `environment` that reproduces the variables of a service's container.

    A variable that has no value in the compose file gets none here either, since it may have been
    set only for `docker compose up`.
    """
    written = service.get("environment") or {}
    values, defaults = actual.environment, image.environment
    environment = {name: value for name, value in written.items() if not value}
    for name, value in values.items():
        is_default = value == defaults.get(name) or name.upper() in _ADDED_BY_TOOLS
        if written.get(name) or not (name in written or is_default):
            environment[name] = escape_dollars(value)
    return environment


def _words(words: tuple[str, ...] | list[str] | str) -> list[str]:
    """Return a command or an entry point as a list of words.

    Podman may give a single word as a string, and `[""]` is the engine's way to say "none".
    """
    listed = [words] if isinstance(words, str) else list(words)
    return [] if listed == [""] else listed


def _unescaped(words: list[str] | tuple[str, ...]) -> list[str]:
    return [unescape_dollars(word) for word in words]
