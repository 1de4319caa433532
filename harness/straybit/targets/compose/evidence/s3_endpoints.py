"""The services that `x-straybit` says speak S3: their addresses, keys and bucket."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

from straybit.backends.signals import is_stopping
from straybit.chaos.errors import TargetError
from straybit.chaos.workload.endpoints import S3Endpoint, S3Endpoints
from straybit.stores.references import UnresolvedError, resolve
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import KEY, S3Settings
from straybit.targets.compose.description.links import published_ports
from straybit.targets.compose.network.traffic import TEST, link_name
from straybit_faults.proxy.address import format_address


def no_endpoints() -> S3Endpoints:
    """Return an empty set of S3 endpoints, whose errors tell the user how to describe one.

    The caller must close it.
    """
    return S3Endpoints("add `s3: {SERVICE: {access_key: KEY, secret_key: SECRET}}` to x-straybit")


def find_endpoints(services: ComposeServices) -> Iterator[S3Endpoint]:
    """Yield the S3 endpoint of each service that the description lists under `s3`.

    Raises TargetError and BackendError.
    """
    if services.description.s3 and not isinstance(services.proxies, Attachment):
        raise TargetError(
            f"`s3` in {KEY} needs proxies that are attached to the containers, "
            "and straybit cannot attach on this engine. See `straybit doctor`."
        )
    for service, settings in services.description.s3.items():
        yield endpoint_of(services, service, settings)


def endpoint_of(services: ComposeServices, service: str, settings: S3Settings) -> S3Endpoint:
    """Return the S3 endpoint of one service. Raises TargetError and BackendError."""
    ports = published_ports(services.application.model["services"][service])
    port = _choose_port(
        service, settings, list(dict.fromkeys(ports or _exposed(services, service)))
    )
    is_published = port in ports or service not in services.names  # then that says what is wrong
    address = (services.published if is_published else services.routes.lasting)(service, port)
    is_main_port = not ports or port == ports[0]
    scheme = "https" if settings.https else "http"
    return S3Endpoint(
        service=service,
        link=link_name(TEST, service, None if is_main_port else port),
        url=f"{scheme}://{format_address(*address)}",
        keys=None if settings.anonymous else _keys_of(services, settings),
        region=settings.region,
        verifies=not settings.https,
    )


def remove_bucket(
    endpoints: S3Endpoints, say: Callable[[str], None], may_keep_data: Callable[[], bool]
) -> None:
    """Remove straybit's S3 bucket at the end of a run, and tell the user what is left of it.

    Leftovers are only reported if the application's data may outlast the run.
    """
    if not endpoints.by_service:
        return
    say(f"Removing the bucket {endpoints.bucket}.")
    if not is_stopping():
        time.sleep(endpoints.late_uploads_for_s())  # S3 cannot list or cancel them
    if (left := endpoints.remove_bucket()) and may_keep_data():
        say(left)


def _keys_of(services: ComposeServices, settings: S3Settings) -> tuple[str, str]:
    if not settings.keys_from:
        return settings.access_key, settings.secret_key
    place = f"`s3` in {KEY} takes its keys from {settings.keys_from}"
    if settings.keys_from not in services.details:
        raise TargetError(f"{place}, which has no container. Start it.")
    source = services.login_source(settings.keys_from)

    def expand(key: str) -> str:
        if not key:
            raise TargetError(f"{place}, but one is empty. Write $$NAME, with two dollar signs.")
        try:
            return resolve(key, [source])
        except UnresolvedError as error:
            what = f"variable {error.reference}" if error.is_variable else error.reference
            raise TargetError(f"{place}, which has no {what}.") from None

    return expand(settings.access_key), expand(settings.secret_key)


def _exposed(services: ComposeServices, service: str) -> list[int]:
    details = services.details.get(service)
    ports = (port.partition("/") for port in (details.config.exposed_ports if details else ()))
    return [int(number) for number, _, protocol in ports if protocol == "tcp"]


def _choose_port(service: str, settings: S3Settings, ports: list[int]) -> int:
    if settings.port is not None:
        return settings.port
    if len(ports) != 1:
        found = f"has the ports {', '.join(map(str, ports))}" if ports else "names no port"
        raise TargetError(
            f"{service} {found}. Name the one for S3 with `port` in {KEY}.s3.{service}."
        )
    return ports[0]
