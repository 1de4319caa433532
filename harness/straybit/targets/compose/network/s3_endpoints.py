"""Find the addresses of the services that `x-straybit` says speak S3."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.errors import TargetError
from straybit.chaos.workload.endpoints import S3Endpoint
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.hints import KEY, S3Hint
from straybit.targets.compose.description.links import published_ports
from straybit.targets.compose.network.traffic import TEST, link_name
from straybit_faults.proxy.address import format_address


def find_endpoints(services: ComposeServices) -> Iterator[S3Endpoint]:
    """Yield the endpoint of each such service. Raises TargetError and BackendError."""
    if services.hints.s3 and not isinstance(services.proxies, Attachment):
        raise TargetError(
            f"`s3` in {KEY} needs proxies that are attached to the containers, "
            "and straybit cannot attach on this engine. See `straybit doctor`."
        )
    for service, hint in services.hints.s3.items():
        ports = published_ports(services.application.model["services"][service])
        port = _choose_port(service, hint, list(dict.fromkeys(ports)))
        is_main_port = not ports or port == ports[0]
        scheme = "https" if hint.https else "http"
        yield S3Endpoint(
            service=service,
            link=link_name(TEST, service, None if is_main_port else port),
            url=f"{scheme}://{format_address(*services.published(service, port))}",
            keys=(hint.access_key, hint.secret_key),
            region=hint.region,
            verifies=not hint.https,
        )


def _choose_port(service: str, hint: S3Hint, ports: list[int]) -> int:
    if hint.port is not None:
        return hint.port
    if not ports:
        raise TargetError(
            f"{service} publishes no port, so straybit cannot upload to it. "
            'Add `ports: ["127.0.0.1::PORT"]` to the service.'
        )
    if len(ports) > 1:
        raise TargetError(
            f"{service} publishes the ports {', '.join(map(str, ports))}. "
            f"Name the one for S3 with `port` in {KEY}.s3.{service}."
        )
    return ports[0]
