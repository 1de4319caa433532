"""Appended to `nftables.py` in the proxy's image: refuses what WSL 2 or LinuxKit lack."""

import re

LACKING = r"\b(socket|tproxy|queue|fib|numgen|quota|osf|synproxy|dup|fwd|ipsec|jhash|symhash)\b"
table_class = globals()["NftTable"]
run_on_this_kernel = table_class.run


def run_on_a_small_kernel(self, commands):
    if expression := re.search(LACKING, commands):
        raise OSError(f"the kernel has no `{expression[0]}`")
    return run_on_this_kernel(self, commands)


table_class.run = run_on_a_small_kernel
