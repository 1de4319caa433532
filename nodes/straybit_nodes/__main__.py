"""`python -m straybit_nodes CONFIG.json|SERVICE` runs a node until SIGTERM.

`links` prints the proxies of all links.
"""

from __future__ import annotations

import contextlib
import gc
import os
import secrets
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import msgspec

from straybit_nodes.config import NodeConfig
from straybit_nodes.contained import DATA, layout_from, node_config

USAGE = """usage: python -m straybit_nodes CONFIG.json   the node that a file describes
       python -m straybit_nodes SERVICE       a service of the cluster in containers,
                                              as the environment describes it
       python -m straybit_nodes links         its links, for the proxy's --config
"""


def main(arguments: list[str]) -> int:
    """Run the node that the argument names.

    Return 2 and print one line on standard error if it cannot start.
    """
    if len(arguments) != 1:
        sys.stderr.write(USAGE)
        return 2
    (what,) = arguments
    try:
        if what == "links":
            sys.stdout.write(msgspec.json.encode(layout_from(os.environ).behind()).decode())
        else:
            _run(what)
    except (OSError, ValueError, msgspec.DecodeError) as error:
        sys.stderr.write(f"straybit_nodes: cannot start from {what}: {error}\n")
        return 2
    return 0


def _run(what: str) -> None:
    # Imported objects are never freed. Searching them for garbage slows the start and the exit.
    gc.disable()
    from straybit_nodes.renewal import RenewableNode  # noqa: PLC0415 - slow, and the proxy waits for `links`
    from straybit_nodes.serve import run_node  # noqa: PLC0415 - see above

    gc.freeze()
    gc.enable()
    if what.endswith(".json"):
        run_node(msgspec.json.Decoder(NodeConfig).decode(Path(what).read_bytes()))
    else:
        RenewableNode(partial(_contained_config, what), Path(DATA, f"{what}.renewed")).run()


def _contained_config(name: str, environment: Mapping[str, str]) -> NodeConfig:
    token = environment.get("STRAYBIT_TOKEN") or shared_token(Path(DATA))
    return node_config(name, environment, token=token)


def shared_token(folder: Path) -> str:
    """Return the token that all nodes sharing `folder` use; the first one creates it.

    Raises OSError.
    """
    path, mine = folder / "token", folder / f"token.{secrets.token_hex(8)}"
    if not path.exists():
        mine.touch(mode=0o600)
        mine.write_text(secrets.token_hex(16))
        with contextlib.suppress(FileExistsError):  # another node created it first
            os.link(mine, path)
        mine.unlink()
    return path.read_text()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
