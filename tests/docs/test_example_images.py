"""The examples do not depend on what is newest, and the manual says what was run."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FILES = sorted(ROOT.glob("examples/*/compose.yaml"))


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.parent.name)
def test_an_example_pins_its_images_and_the_connections_of_nginx(file):
    """Each public image has more than a major version, and each proxy sets `Connection`."""
    text = file.read_text()
    for image in re.findall(r"image: (?!straybit)(\S+)", text):
        assert re.search(r":(v?\d+\.\d+|RELEASE\.\d{4})", image)
    assert text.count("proxy_pass ") == text.count("proxy_set_header Connection ")


def test_the_readme_names_the_redis_that_was_measured():
    """The table of stores has a loss in a partition for that version."""
    version = re.search(r"Redis ([\d.]+) with Sentinel", (ROOT / "README.md").read_text())[1]
    row = rf"\| Redis {re.escape(version)}\.\d+: [^|]*Sentinel \|.*partition: \*\*loses "
    assert re.search(row, (ROOT / "benchmarks/comparison.md").read_text())
