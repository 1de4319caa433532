"""`straybit list`."""

from importlib.metadata import EntryPoint

import pytest

from straybit.cli.list import command
from straybit_faults.wires import registry


@pytest.mark.parametrize("what", ["messages", "fields"])
def test_a_wire_that_cannot_load_does_not_stop_the_list(what, monkeypatch, capsys):
    """It is reported, and the other wires are still listed."""
    broken = EntryPoint("broken", "nowhere:WIRE", registry.GROUP)
    installed = {**registry._installed(), "broken": broken}
    monkeypatch.setattr(registry, "_installed", lambda: installed)
    with pytest.raises(SystemExit) as ended:
        command([what, "--json"])
    stdout, stderr = capsys.readouterr()
    assert ended.value.code == 0
    assert "broken is left out: wire 'nowhere:WIRE' cannot be loaded: No module" in stderr
    assert '"http1"' in stdout
