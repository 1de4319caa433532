"""Measure how long it takes to attach proxies to running containers, and to detach them."""

import argparse
import secrets
import statistics
import time
from contextlib import closing

from straybit.backends.containers.engine import find_engine
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.selection import Selection


def main() -> None:
    """Print the median and the range of both times."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--containers", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()

    run = f"straybit-bench-{secrets.token_hex(4)}"
    labels = (f"--label={RUN}={run}", f"--label={OWNER}={this_owner()}")
    times: dict[str, list[float]] = {"attach": [], "detach": []}
    with closing(find_engine()) as engine, closing(Guardian()) as guardian:
        image = proxy_image(engine, print)
        network = DockerCall(("network", "create", "--internal", *labels, run))
        guardian.do(network, undo=[Removal(run)])
        server = ("--entrypoint=python3", image, "-m", "http.server")
        for _ in range(options.containers):
            guardian.do(DockerCall(("run", "--detach", f"--network={run}", *labels, *server)))
        application = Selection(engine, (), [f"{RUN}={run}"])

        for _ in range(options.rounds):
            began = time.monotonic()
            with closing(Attachment(application, image)) as attachment:
                attachment.start()
                attached = time.monotonic()
            guardian.do(Removal(application.run_label))
            times["attach"].append(attached - began)
            times["detach"].append(time.monotonic() - attached)

    for name, seconds in times.items():
        spread = f"{min(seconds):.2f} to {max(seconds):.2f}"
        median = statistics.median(seconds)
        print(f"{name}, {options.containers} containers: {median:.2f} s ({spread})")


if __name__ == "__main__":
    main()
