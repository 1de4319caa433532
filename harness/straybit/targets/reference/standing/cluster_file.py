"""Read and write `cluster.json`, which has a standing cluster's addresses and settings.

In function and variable names, this file is called the cluster's *card*.
"""

from __future__ import annotations

import os
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.settings import Settings

FOLDER = Path("straybit-out/cluster")
FILE_NAME = "cluster.json"
SCHEMA = 2
KEYS = ("straybit", "straybit-secret")
"""The access key and the secret key for clients of a standing cluster."""


class NoClusterError(BackendError):
    """No running cluster was found."""


class ClusterFile(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of `cluster.json`.

    `wanted` holds the settings with which the cluster was started.
    `keeper` is the address of the background process that runs the cluster.
    `token` gives access to the keeper and to every control port.
    Ask the keeper for the control ports, since they change when a container restarts.
    `network` is the real Toxiproxy in front of `proxy`, if there is one.
    `run` is the label of the containers, if any.
    """

    schema: int = SCHEMA
    wanted: Settings
    pid: int
    keeper: tuple[str, int]
    token: str
    proxy: tuple[str, int]
    network: tuple[str, int] | None = None
    run: str = ""
    restart_s: float = ReferenceCluster.restart_s
    endpoints: dict[str, str]
    access_key: str = KEYS[0]
    secret_key: str = KEYS[1]


class _Versioned(msgspec.Struct, frozen=True):
    schema: int


_VERSIONED = msgspec.json.Decoder(_Versioned)
_CARD = msgspec.json.Decoder(ClusterFile)


def make_card(
    cluster: ReferenceCluster, settings: Settings, keeper: tuple[str, int], token: str
) -> ClusterFile:
    """Return the contents of `cluster.json` for a running cluster."""
    return ClusterFile(
        wanted=settings,
        pid=os.getpid(),
        keeper=keeper,
        token=token,
        proxy=(cluster.proxy.host, cluster.proxy.port),
        network=(cluster.network.host, cluster.network.port) if cluster.fronted else None,
        run=cluster.run,
        restart_s=cluster.restart_s,
        endpoints=cluster.endpoints(),
    )


def write_card(folder: Path, card: ClusterFile) -> None:
    """Write `cluster.json`, readable only by its owner. Raises OSError."""
    # Write and rename, so that readers never see half a file.
    temporary = folder / f"{FILE_NAME}.new"
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(descriptor, "wb") as file:
        file.write(msgspec.json.format(msgspec.json.encode(card), indent=2))
    temporary.replace(folder / FILE_NAME)


def read_cluster_file(folder: Path) -> ClusterFile:
    """Read `cluster.json` in `folder`. Raises NoClusterError.

    Raises BackendError if the file has another schema, because the cluster may still be running.
    """
    try:
        content = (folder / FILE_NAME).read_bytes()
    except OSError:
        message = (
            f"there is no cluster in {folder}; "
            "`straybit cluster up` starts one, --cluster names another folder"
        )
        raise NoClusterError(message) from None
    try:
        schema = _VERSIONED.decode(content).schema
        if schema == SCHEMA:
            return _CARD.decode(content)
    except msgspec.MsgspecError as error:
        message = (
            f"{folder / FILE_NAME} cannot be read: {error}; "
            "stop any remaining processes by hand and remove the file"
        )
        raise NoClusterError(message) from None
    message = f"{folder / FILE_NAME} has schema {schema}, and this straybit reads {SCHEMA}"
    raise BackendError(
        f"{message}; stop that cluster with the straybit version that started it, "
        "or remove the file if it is gone"
    )


def remove_card(folder: Path) -> None:
    """Remove `cluster.json` after the cluster has stopped."""
    (folder / FILE_NAME).unlink(missing_ok=True)
