"""`cluster.json`: the addresses and the settings of a standing cluster."""

from __future__ import annotations

import os
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.settings import Settings

FOLDER = Path("straybit-out/cluster")
NAME = "cluster.json"
SCHEMA = 2
KEYS = ("straybit", "straybit-secret")
"""The access key and the secret key for clients of a standing cluster."""


class NoClusterError(BackendError):
    """There is no cluster in that folder, or it is gone."""


class Card(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of `cluster.json`.

    `keeper` is the address of the keeper process;
    `token` gives access to it and to every control port.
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
    restart_s: float = Cluster.restart_s
    endpoints: dict[str, str]
    access_key: str = KEYS[0]
    secret_key: str = KEYS[1]


class _Versioned(msgspec.Struct, frozen=True):
    schema: int


_VERSIONED = msgspec.json.Decoder(_Versioned)
_CARD = msgspec.json.Decoder(Card)


def make_card(cluster: Cluster, wanted: Settings, keeper: tuple[str, int], token: str) -> Card:
    """Return the card of a running cluster."""
    return Card(
        wanted=wanted,
        pid=os.getpid(),
        keeper=keeper,
        token=token,
        proxy=(cluster.proxy.host, cluster.proxy.port),
        network=(cluster.network.host, cluster.network.port) if cluster.fronted else None,
        run=cluster.run,
        restart_s=cluster.restart_s,
        endpoints=cluster.endpoints(),
    )


def write_card(folder: Path, card: Card) -> None:
    """Write the card, readable only by its owner. Raises OSError."""
    fresh = folder / f"{NAME}.new"
    with os.fdopen(os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(msgspec.json.format(msgspec.json.encode(card), indent=2))
    fresh.replace(folder / NAME)


def read_card(folder: Path) -> Card:
    """Return the card in `folder`. Raises NoClusterError.

    Raises BackendError for a card of another schema, because its cluster may still be running.
    """
    try:
        written = (folder / NAME).read_bytes()
    except OSError:
        why = (
            f"there is no cluster in {folder}; "
            "`straybit cluster up` starts one, --cluster names another folder"
        )
        raise NoClusterError(why) from None
    try:
        schema = _VERSIONED.decode(written).schema
        if schema == SCHEMA:
            return _CARD.decode(written)
    except msgspec.MsgspecError as error:
        why = (
            f"{folder / NAME} cannot be read: {error}; "
            "stop any remaining processes by hand and remove the file"
        )
        raise NoClusterError(why) from None
    why = f"{folder / NAME} has schema {schema}, and this straybit reads {SCHEMA}"
    raise BackendError(
        f"{why}; stop that cluster with the straybit version that started it, "
        "or remove the file if it is gone"
    )


def remove_card(folder: Path) -> None:
    """Remove the card of a cluster that has stopped."""
    (folder / NAME).unlink(missing_ok=True)
