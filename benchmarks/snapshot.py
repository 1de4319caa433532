"""The time and the memory that the disk agent needs for volumes of 100 MB and of 1 GB.

Each volume is one file of random bytes, so the search reads all of it and the restore rewrites it.
"""

from __future__ import annotations

import os
import re
import time
from contextlib import ExitStack, closing

from straybit.backends.containers.engine import ask_docker, find_engine
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.disks.agent import AgentContainer
from straybit.targets.compose.disks.volumes import MAX_VOLUME_BYTES
from straybit_faults.disk import protocol

SIZES_MB = (100, 1000)
VALUE = "the price is 19.99"


def measure(image: str, size_mb: int) -> str:
    """Return one line of results."""
    data, saved = (f"straybit-bench-{os.getpid()}-{name}" for name in ("data", "saved"))
    needle = protocol.Needle(VALUE.encode())
    steps: dict[str, protocol.DiskRequest] = {
        "copy": protocol.CopyVolumes(),
        "flush": protocol.CommitSnapshot(),
        "search and damage": protocol.DamageFile(mounts={"/data": data}, needles=(needle,)),
        "restore": protocol.RestoreVolumes(),
    }
    results = []
    with ExitStack() as stack:
        stack.callback(ask_docker, ["volume", "rm", data, saved])
        agent = stack.enter_context(closing(AgentContainer(image, [data], snapshot=saved)))
        agent.do(protocol.CheckSpace(MAX_VOLUME_BYTES))  # also waits for its start
        file = f"{protocol.VOLUMES}/{data}/file"
        fill = f"(head -c {size_mb}MB /dev/urandom; echo {VALUE}) >{file}; sync -f {file}"
        ask_docker(["exec", agent.name, "sh", "-c", fill])
        for name, request in steps.items():
            began = time.monotonic()
            agent.do(request)
            results.append(f"{name} {time.monotonic() - began:.2f} s")
        status = ask_docker(["exec", agent.name, "cat", "/proc/1/status"])
    (peak_kib,) = re.findall(r"VmHWM:\s*(\d+)", status)
    return f"{size_mb} MB: {', '.join(results)}, peak memory {int(peak_kib) / 1024:.0f} MiB"


def main() -> None:
    """Print the results."""
    with closing(find_engine()) as engine:
        image = proxy_image(engine, print)
    for size_mb in SIZES_MB:
        print(measure(image, size_mb))


if __name__ == "__main__":
    main()
