"""What the plugin imports for a test with a cluster."""

import subprocess
import sys


def test_the_plugin_imports_no_compose_target_for_the_reference_cluster():
    """The compose target and the Docker SDK are slow to import."""
    code = (
        "import sys, straybit.pytest_plugin.starting, straybit.pytest_plugin.evidence;"
        "print([name for name in ('docker', 'straybit.targets.compose') if name in sys.modules])"
    )
    result = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    )
    assert result.stdout == "[]\n"
