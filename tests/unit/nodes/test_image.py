"""The container image has every package that a node or the proxy may import."""

import sys
from importlib.metadata import packages_distributions

from ..test_arrows import PACKAGES, ROOT, imports, modules_of

OUTSIDE = "straybit_faults.client"
"""The one module that only the harness uses."""
NOT_ON_LINUX = {"psutil"}
"""Packages that the proxy imports only where there is no /proc."""


def test_the_image_has_what_nodes_and_proxy_import():
    """Imports in functions count too:
    without its package, a rarely used checksum would only fail in containers.
    """
    modules = modules_of("straybit_nodes") | modules_of("straybit_faults")
    tops = {
        one.split(".")[0]
        for name, path in modules.items()
        if name != OUTSIDE
        for one in imports(path.read_text())
    }
    installed = packages_distributions()
    needed = {
        installed[top][0].replace("_", "-") for top in tops - {*PACKAGES, *sys.stdlib_module_names}
    }
    lines = (ROOT / "nodes" / "requirements.txt").read_text().splitlines()
    assert needed - NOT_ON_LINUX == {line for line in lines if not line.startswith("#")}
