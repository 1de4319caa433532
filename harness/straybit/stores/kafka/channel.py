"""One socket to one broker, with its SASL login. kafka-python encodes and decodes."""

from __future__ import annotations

import logging
import socket
from collections.abc import Collection
from typing import Any

from kafka import errors
from kafka.net.sasl import get_sasl_mechanism
from kafka.protocol.metadata import ApiVersionsRequest
from kafka.protocol.parser import KafkaProtocol
from kafka.protocol.producer import ProduceRequest
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.driver import LoginError, UnsupportedServerError

CLIENT_ID = "straybit"
MECHANISMS = ("PLAIN", "SCRAM-SHA-512", "SCRAM-SHA-256")
RECEIVE_BYTES = 1 << 18

_COMMON_NAMES = {"GSSAPI": "Kerberos (GSSAPI)", "OAUTHBEARER": "OAuth (OAUTHBEARER)"}

# The library logs each lost connection as an error, which pytest would print with a failed test.
if (_logger := logging.getLogger("kafka")).level == logging.NOTSET:
    _logger.setLevel(logging.CRITICAL)


class Channel:
    """Sends each request once, and waits for its response."""

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._protocol = KafkaProtocol(client_id=CLIENT_ID)
        apis = self._exchange(ApiVersionsRequest(version=0)).api_keys
        self._versions = {api.api_key: range(api.min_version, api.max_version + 1) for api in apis}
        if ProduceRequest.API_KEY not in self._versions:
            raise RefusedError("this is the port of a controller, which takes no clients")

    def ask(self, request: Any) -> Any:  # noqa: ANN401 - the library has no types
        """Return the response to a request that has a version."""
        if request.API_VERSION not in self._versions.get(request.API_KEY, ()):
            raise UnsupportedServerError(
                f"the broker lacks version {request.API_VERSION} of {request.name}; "
                "straybit needs Kafka 2.4 or newer"
            )
        return self._exchange(request)

    def _exchange(self, request: object) -> Any:  # noqa: ANN401 - the library has no types
        self._protocol.send_request(request)
        self._socket.sendall(self._protocol.send_bytes())
        while data := self._socket.recv(RECEIVE_BYTES):
            for _, response in self._protocol.receive_bytes(data):
                return response
        raise ConnectionResetError("the broker has closed the connection")

    def choose_mechanism(self, mechanism: str) -> list[str]:
        """Return the mechanisms of the listener, or none if it needs no login.

        The broker closes the connection if it needs another one.
        """
        response = self.ask(SaslHandshakeRequest(version=1, mechanism=mechanism))
        if response.error_code == errors.IllegalSaslStateError.errno:
            return []
        return list(response.mechanisms)

    def log_in(self, mechanism: str, *, user: str, password: str) -> None:
        """Raise LoginError unless the broker accepts the password."""
        if mechanism not in (offered := self.choose_mechanism(mechanism)):
            raise LoginError(f"the listener has {', '.join(offered) or 'no SASL'}, not {mechanism}")
        login = get_sasl_mechanism(mechanism)(
            sasl_mechanism=mechanism, sasl_plain_username=user, sasl_plain_password=password
        )
        while not login.is_done():
            response = self.ask(SaslAuthenticateRequest(version=1, auth_bytes=login.auth_bytes()))
            if response.error_code:
                raise LoginError(response.error_message or "the password is wrong")
            login.receive(response.auth_bytes)


def supported_among(mechanisms: Collection[str]) -> list[str]:
    """Return those that take a password. Raises UnsupportedServerError if there is none."""
    if supported := [name for name in MECHANISMS if name in mechanisms]:
        return supported
    names = " or ".join(_COMMON_NAMES.get(name, name) for name in mechanisms)
    raise UnsupportedServerError(
        f"straybit cannot log in with {names}. Use a listener with PLAIN, SCRAM or no login"
    )
