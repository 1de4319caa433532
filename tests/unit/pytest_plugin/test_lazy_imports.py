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


LOADERS = """
def test_loaders():
    import straybit.drivers.contract.keys as with_tests
    import straybit.targets.pool as plain
    import straybit_faults.gate.protocol as of_faults

    print(*(type(module.__loader__).__name__ for module in (plain, of_faults, with_tests)))
"""


def test_pytest_only_rewrites_the_modules_that_have_tests(tmp_path):
    """Rewriting all the others would take each worker several seconds."""
    (tmp_path / "test_loaders.py").write_text(LOADERS)
    command = [sys.executable, "-m", "pytest", "-qs"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert result.stdout.startswith("SourceFileLoader SourceFileLoader AssertionRewritingHook\n")
