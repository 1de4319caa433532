"""The entry point `python -m straybit_faults.proxy`.

It runs `straybit proxy` where the harness is not installed, such as in containers.
"""

import argparse
import sys
from pathlib import Path

from straybit_faults.proxy.serve import ProxyStartError, run_proxy


def main() -> int:
    """Run the proxy; return 2 if it cannot start."""
    parser = argparse.ArgumentParser(
        prog="straybit proxy", description="A drop-in Toxiproxy that flips bits."
    )
    parser.add_argument(
        "--host", default="127.0.0.1", help="address of the API (default: %(default)s)"
    )
    parser.add_argument(
        "--port", type=int, default=8474, help="port of the API, 0 for a free one (default: 8474)"
    )
    parser.add_argument(
        "--owner-fd", type=int, help="a pipe's reading end: stop when the other end is closed"
    )
    parser.add_argument("--seed", type=int, default=0, help="of toxicity and jitter (default: 0)")
    parser.add_argument(
        "--config", type=Path, help="JSON file of proxies to make at start, as POST /populate takes"
    )
    parser.add_argument(
        "--wire",
        action="append",
        default=[],
        dest="wires",
        help="a wire as MODULE:ATTR; repeatable",
    )
    parser.add_argument(
        "--allow-host",
        action="append",
        default=[],
        dest="names",
        help="a name of the API; repeatable",
    )
    parser.add_argument(
        "--verbose", action="store_true", help="print each connection and each flip"
    )
    # For `ProxyProcess`, which writes the secrets to standard input.
    parser.add_argument("--end-tls", action="store_true", help=argparse.SUPPRESS)
    options = vars(parser.parse_args())
    tls_secrets = sys.stdin.buffer if options.pop("end_tls") else None
    try:
        run_proxy(**options, console=sys.stdout, tls_secrets=tls_secrets)
    except ProxyStartError as error:
        print(error, file=sys.stderr)  # noqa: T201 - the only output of a failed start
        return 2
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
