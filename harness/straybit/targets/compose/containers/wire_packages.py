"""The protocol parsers of other installed packages, which the proxy's image must have as well."""

from __future__ import annotations

from importlib import import_module
from importlib.metadata import EntryPoint, distribution, entry_points
from pathlib import Path

from straybit_faults.wires.registry import GROUP, broken_wires

_METADATA_FOLDER = "straybit_other_wires-0.dist-info"


def wire_files() -> dict[str, bytes]:
    """Return the files of the protocol parsers that other packages add to straybit's proxy.

    Those are their modules and entry points, by their paths in a wheel. A parser that cannot be
    loaded here is left out.
    """
    wires = _other_wires()
    if not wires:
        return {}
    entries = "".join(f"{wire.name} = {wire.value}\n" for wire in wires)
    description = b"Metadata-Version: 2.1\nName: straybit-other-wires\nVersion: 0\n"
    files = {
        f"{_METADATA_FOLDER}/METADATA": description,
        f"{_METADATA_FOLDER}/entry_points.txt": f"[{GROUP}]\n{entries}".encode(),
    }
    for wire in wires:
        files |= _modules_of(wire.module.partition(".")[0])
    return files


def wire_checks() -> str:
    """Return Dockerfile lines that warn if another package's protocol parser cannot be imported.

    The proxy's image still works without it. The proxy refuses a fault that needs that parser.
    """
    advice = "it may only import its own Python modules, straybit_faults and the standard library"
    return "".join(
        f"RUN python3 -c 'import {wire.module}' || "
        f"echo 'WARNING: the wire in {wire.module} cannot be loaded: {advice}'\n"
        for wire in _other_wires()
    )


def _other_wires() -> list[EntryPoint]:
    own = distribution("straybit").entry_points.select(group=GROUP)
    own_places = {entry.value for entry in own}
    others = [entry for entry in entry_points(group=GROUP) if entry.value not in own_places]
    working = [entry for entry in others if entry.name not in broken_wires()]
    return sorted(working, key=lambda entry: entry.name)


def _modules_of(name: str) -> dict[str, bytes]:
    """Return the source files of an installed Python module or package, by relative path.

    A package may span several folders.
    """
    module = import_module(name)
    if not hasattr(module, "__path__"):
        path = Path(str(module.__file__))
        return {path.name: path.read_bytes()}
    return {
        f"{name}/{path.relative_to(folder).as_posix()}": path.read_bytes()
        for folder in module.__path__
        for path in sorted(Path(folder).rglob("*.py"))
    }
