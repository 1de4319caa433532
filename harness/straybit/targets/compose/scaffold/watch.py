"""Watch the running containers of an application, without any fault."""

from __future__ import annotations

import http.client
import re
from contextlib import closing

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.description.links import published_ports
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.scaffold.draft import SeenApplication
from straybit.targets.compose.session import Say, behind_proxies, read_hints

WATCH_S = 5.0
REQUEST_TIMEOUT_S = 10.0
"""The first request through new proxies takes seconds on a busy machine."""
MAX_REPLY_BYTES = 4_096
_S3_DOCUMENT = re.compile(rb"<Error[ >].*<Code>|<ListAllMyBucketsResult", re.DOTALL)
"""The reply of S3 to `GET /` without valid keys: an error, or the list of buckets."""
_S3_HEADERS = {"Authorization": "AWS straybit:unsigned"}
"""A server that has several APIs, such as OpenStack Swift, chooses S3 by this header."""


def watch_application(application: Application, say: Say) -> SeenApplication:
    """Attach to an application for a few seconds. Raises BackendError, ProxyError, TargetError."""
    hints = read_hints(application, Hints(), say)
    # Attaching would run the `reset` commands, and looking must not change any data.
    harmless = Hints(may_restart=hints.may_restart, may_damage=hints.may_damage)
    with behind_proxies(
        application, harmless, lambda _: "", say=say, show_progress=say, names_replicas=True
    ) as session:
        services = session.services
        host = ComposeHost(services, session.proxies.server, seed=0)
        say(f"Watching for {WATCH_S:g} s, then sending `GET /` to each published port.")
        LIVE.pause(WATCH_S)
        services.forget_finished()
        names = list(dict.fromkeys(map(service_of, services.names)))
        s3_ports = {name: port for name in names if (port := _find_s3_port(services, name, say))}
        host.recognise()
        used = host.used_links().items()
        return SeenApplication(
            images={name: services.inspect(name).image for name in names},
            links={link: wire for link, wire in used if {TEST, *names}.issuperset(link_ends(link))},
            s3_ports=s3_ports,
            hints=hints,
            messages=host.links.seen_messages(),
            with_volumes=sorted(set(map(service_of, session.disks.nodes()))),
        )


def _find_s3_port(services: ComposeServices, service: str, say: Say) -> int | None:
    for port in published_ports(services.application.model["services"][service]):
        try:
            address = services.published(service, port)
            with closing(http.client.HTTPConnection(*address, REQUEST_TIMEOUT_S)) as connection:
                connection.request("GET", "/", headers=_S3_HEADERS)
                reply = connection.getresponse()
                body = reply.read(MAX_REPLY_BYTES)
        except (OSError, http.client.HTTPException, BackendError):
            say(f"{service}:{port} did not answer plain HTTP.")
            continue
        if _S3_DOCUMENT.search(body):
            return port
        say(f"{service}:{port} answered with status {reply.status}, and not as S3 does.")
    return None
