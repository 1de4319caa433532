"""Find the published ports that speak S3, and credentials that they accept."""

from __future__ import annotations

import http.client
import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing

from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.history.problems import sentences
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.chaos.workload.s3_clients import CHECKSUMS
from straybit.chaos.workload.values import PADDING_BYTES, body_of, make_key, value_of
from straybit.stores.logins import with_configs
from straybit.stores.roles import RoleMatch
from straybit.targets.compose.containers.configs import find_configs
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.blanks import BLANK_KEYS
from straybit.targets.compose.description.description import S3Settings
from straybit.targets.compose.description.links import published_ports
from straybit.targets.compose.drafting.recognition import RETRY_INTERVAL_S, START_TIMEOUT_S
from straybit.targets.compose.drafting.seen import TriedEndpoint
from straybit.targets.compose.evidence.s3_endpoints import endpoint_of
from straybit.targets.compose.session import Say

REQUEST_TIMEOUT_S = 10.0
"""The time limit for a request. The first through new proxies is slow on a busy machine."""
MAX_REPLY_BYTES = 4_096
_S3_DOCUMENT = re.compile(rb"<Error[ >].*<Code>|<ListAllMyBucketsResult", re.DOTALL)
"""The reply of S3 to `GET /` without valid credentials: an error, or the list of buckets."""
_S3_HEADERS = {"Authorization": "AWS straybit:unsigned"}
"""The header by which a server with several APIs, such as OpenStack Swift, chooses S3."""
_REGION = re.compile(rb"<Region>([\w.-]+)</Region>")


def find_s3_port(services: ComposeServices, service: str, say: Say) -> S3Settings | None:
    """Return the S3 settings of a service that answers like an S3 server, or None.

    They have its port and region, and blanks for the credentials.
    """
    for port in published_ports(services.application.model["services"][service]):
        try:
            address = services.published(service, port)
            with closing(http.client.HTTPConnection(*address, REQUEST_TIMEOUT_S)) as connection:
                connection.request("GET", "/", headers=_S3_HEADERS)
                reply = connection.getresponse()
                body = reply.read(MAX_REPLY_BYTES)
        except (OSError, BackendError):
            say(f"{service}:{port} did not answer plain HTTP.")
            continue
        except http.client.HTTPException:
            say(f"{service}:{port} answered, but not in plain HTTP.")
            continue
        if _S3_DOCUMENT.search(body):
            settings = S3Settings(*BLANK_KEYS, port=port)
            region = _REGION.search(body)
            return replace(settings, region=region[1].decode()) if region else settings
        say(f"{service}:{port} answered with status {reply.status}, and not as S3 does.")
    return None


def with_known_keys(
    services: ComposeServices, settings: S3Settings, servers: Mapping[str, RoleMatch]
) -> Iterator[S3Settings]:
    """Yield S3 settings with each pair of access and secret key that a server may accept."""
    for service, match in servers.items():
        configs = find_configs(services, match.store, [service])
        for keys in match.store.s3_keys or ():
            keys_from = service if keys.secret_key.startswith("$") else ""
            candidate = replace(settings, anonymous=keys.anonymous, keys_from=keys_from)
            access_keys = with_configs(keys.access_key, configs)
            secret_keys = with_configs(keys.secret_key, configs)
            for access_key, secret_key in zip(access_keys, secret_keys, strict=True):
                yield replace(candidate, access_key=access_key, secret_key=secret_key)


def try_keys(
    services: ComposeServices,
    endpoints: S3Endpoints,
    *,
    service: str,
    blank: S3Settings,
    candidates: Sequence[S3Settings],
) -> TriedEndpoint:
    """Try an S3 upload with the first candidate credentials whose environment variables are set.

    The endpoint with those credentials is added to `endpoints`.
    """
    for settings in candidates:
        try:
            endpoints.add(endpoint_of(services, service, settings))
        except TargetError:
            continue
        problems = await_no_problems(
            lambda: sentences(endpoints.probe([service])),
            LIVE,
            START_TIMEOUT_S,
            every_s=RETRY_INTERVAL_S,
        )
        return TriedEndpoint(blank, problems[0]) if problems else TriedEndpoint(settings)
    return TriedEndpoint(blank, "straybit found no keys in a container's environment")


def upload_samples(endpoints: S3Endpoints, service: str) -> Iterator[bytes]:
    """Upload a test object of each of the workload's sizes to S3; yield each one's value."""
    run = secrets.randbits(32)
    with closing(endpoints.connect(service, CHECKSUMS["md5"])) as s3:
        for number in range(len(PADDING_BYTES)):
            key = make_key(run, number)
            if s3.put(endpoints.bucket, key, body_of(key)).ok:
                yield value_of(key)
