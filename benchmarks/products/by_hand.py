"""Repeat a fault on a product without straybit, and say which acknowledged writes it has lost.

    sudo python benchmarks/products/by_hand.py gitea power
    sudo python benchmarks/products/by_hand.py prefect kill --service=redis

All data is on an ext4 with the default options, in a temporary file. It needs a Docker engine on
this machine. The exit code is 1 if a write is missing, and 0 if not.
"""

from __future__ import annotations

import argparse
import json
import random
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from product import HERE, PRODUCTS, CommandFailed, Product, Write, build

DISK_SIZE = "3G"
WRITES = 3
"""So many of each kind precede a fault."""
OUTAGES = 4
OUTAGE_AFTER_S = (1.0, 3.0)
OUTAGE_S = 8
RECONNECT_S = 45
POLL_S = 5
PATIENCE_S = 60
"""How long a product may take to show a write again."""


class Disk:
    """A file system in a file of `folder`."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / "disk"
        self.mounted = folder / "mounted"
        self.mounted.mkdir()
        subprocess.run(["truncate", "--size", DISK_SIZE, self._file], check=True)
        subprocess.run(["mkfs.ext4", "-q", "-m0", self._file], check=True)
        self._mount()

    def _mount(self) -> None:
        subprocess.run(["mount", "-o", "loop", self._file, self.mounted], check=True)

    def unmount(self) -> None:
        subprocess.run(["umount", self.mounted], check=True)

    def sync(self) -> None:
        subprocess.run(["sync", "--file-system", self.mounted], check=True)

    def lose_power(self) -> None:
        """Go on with a copy of what has reached the disk."""
        copy = self._file.with_name("copy")
        subprocess.run(["cp", "--sparse=always", self._file, copy], check=True)
        self.unmount()
        copy.replace(self._file)
        self._mount()


def list_anonymous_points(product: Product, service: dict[str, Any]) -> list[str]:
    """Return the volumes of a service's image for which the compose file has no mount."""
    (image,) = json.loads(product.run("docker", "image", "inspect", service["image"]))
    mounted = {mount["target"] for mount in service.get("volumes", [])}
    return [point for point in image["Config"].get("Volumes") or [] if point not in mounted]


def bind_volumes(product: Product, *, with_anonymous: bool) -> None:
    """Keep them in the project's folder, which is on the disk."""
    model = json.loads(product.compose("config", "--format=json"))
    volumes = [name for name, one in model.get("volumes", {}).items() if "driver_opts" not in one]
    services = {}
    for name, service in model["services"].items() if with_anonymous else ():
        points = list_anonymous_points(product, service)
        added = {f"{name}-{number}": point for number, point in enumerate(points)}
        services[name] = {"volumes": [f"{volume}:{point}" for volume, point in added.items()]}
        volumes += added

    bound = {}
    for name in volumes:
        folder = product.folder / "volumes" / name
        folder.mkdir(parents=True)
        bound[name] = {"driver_opts": {"type": "none", "o": "bind", "device": str(folder)}}
    override = {"services": services, "volumes": bound}
    (product.folder / "compose.override.yaml").write_text(json.dumps(override))


def write_some(product: Product) -> list[Write]:
    """Return those that the product has acknowledged."""

    def attempt(kind: str) -> Write | None:
        with suppress(CommandFailed):
            return product.write(kind)
        return None

    with ThreadPoolExecutor() as pool:
        return list(filter(None, pool.map(attempt, product.kinds * WRITES)))


def fail_power(product: Product, disk: Disk) -> list[Write]:
    """All services start again, with or without a policy."""
    writes = write_some(product)
    product.compose("kill")
    disk.lose_power()
    product.compose("up", "--detach")
    return writes


def down_and_up(product: Product) -> list[Write]:
    writes = write_some(product)
    product.compose("down")
    product.compose("up", "--detach")
    return writes


def interrupt(product: Product, command: str, service: str) -> list[Write]:
    """Kill or stop a service several times while writes go on, since some losses need a race."""
    writes = []
    for _ in range(OUTAGES):
        with ThreadPoolExecutor() as pool:
            writing = pool.submit(lambda: write_some(product) + write_some(product))
            time.sleep(random.uniform(*OUTAGE_AFTER_S))
            product.compose(command, service)
        writes += writing.result()
        time.sleep(OUTAGE_S)
        product.compose("up", "--detach", "--no-deps", service)
        product.wait_until_shown(product.old_writes[0])
    return writes


def apply_fault(product: Product, disk: Disk, options: argparse.Namespace) -> list[Write]:
    """Return the writes from around its time."""
    if options.service:
        return interrupt(product, options.fault, options.service)
    if options.fault == "down-and-up":
        return down_and_up(product)
    writes = fail_power(product, disk)
    for _ in range(options.times - 1):
        product.wait_until_shown(product.old_writes[0])
        writes += fail_power(product, disk)
    return writes


def show_state(product: Product, when: str) -> None:
    for service, command in product.facts.get("state", {}).items():
        output = product.compose("exec", "--no-TTY", service, "sh", "-c", command)
        print(f"{when} the fault, {service} has {output}")


def find_missing(product: Product, writes: list[Write]) -> list[Write]:
    def is_shown(write: Write) -> bool:
        with suppress(CommandFailed):
            return write.id in product.read(write)
        return False

    deadline = time.monotonic() + PATIENCE_S
    while writes and time.monotonic() < deadline:
        time.sleep(POLL_S)
        writes = [write for write in writes if not is_shown(write)]
    return writes


def report(what: str, writes: list[Write], missing: list[Write]) -> None:
    lost = Counter(write.kind for write in missing if write in writes)
    for kind, count in Counter(write.kind for write in writes).items():
        print(f"{kind}: {lost[kind]} of {count} {what} writes are missing")


def list_without_policy(product: Product) -> list[str]:
    """The engine starts none of these after a reboot."""
    containers = json.loads(product.run("docker", "inspect", *product.compose("ps", "-aq").split()))
    return sorted(
        container["Config"]["Labels"]["com.docker.compose.service"]
        for container in containers
        if container["HostConfig"]["RestartPolicy"]["Name"] == "no"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("product", choices=PRODUCTS)
    parser.add_argument("fault", choices=["power", "down-and-up", "kill", "stop"])
    parser.add_argument("--service", help="the one to kill or to stop")
    parser.add_argument("--times", type=int, default=1, help="how often the power fails")
    options = parser.parse_args()
    if (options.fault in ("kill", "stop")) != bool(options.service):
        parser.error("--service goes with `kill` and `stop`")

    build(options.product)
    with tempfile.TemporaryDirectory() as folder:
        disk = Disk(Path(folder))
        product = Product(HERE / options.product, disk.mounted)
        try:
            bind_volumes(product, with_anonymous=options.fault != "down-and-up")
            product.start()
            disk.sync()
            print("Without a restart policy:", ", ".join(list_without_policy(product)) or "none")
            show_state(product, "Before")
            latest = apply_fault(product, disk, options)
            missing = find_missing(product, [*product.old_writes, *latest])
            time.sleep(RECONNECT_S if "state" in product.facts else 0)
            show_state(product, "After")
            print(product.compose("ps", "--all", "--format={{.Service}}: {{.Status}}"))
        finally:
            product.remove()
            disk.unmount()
    report("old", product.old_writes, missing)
    report("latest", latest, missing)
    sys.exit(1 if missing else 0)


if __name__ == "__main__":
    main()
