"""Install the packages of a program, and compile it if its language needs that."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import zlib
from collections.abc import Sequence
from pathlib import Path

INSTALL_LIMIT_S = 900


def install(installer: str, packages: Sequence[str], source: Path, cache: Path) -> Path:
    """Return a folder in `cache` with the packages, or with the compiled `program`."""
    compiled = sorted(path for path in source.iterdir() if path.suffix in (".go", ".rs"))
    key = " ".join(packages).encode() + b"".join(path.read_bytes() for path in compiled)
    folder = cache / f"{installer}-{zlib.crc32(key):08x}"
    if (folder / "done").exists():
        return folder

    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for path in compiled:
        shutil.copy(path, folder)
    environment = {**os.environ, "CGO_ENABLED": "0", "CARGO_TARGET_DIR": str(cache / "target")}
    for command in _commands(installer, packages, folder):
        subprocess.run(
            command,
            cwd=folder,
            env=environment,
            stdout=sys.stderr,
            check=True,
            timeout=INSTALL_LIMIT_S,
        )
    (folder / "done").touch()
    return folder


def _commands(installer: str, packages: Sequence[str], folder: Path) -> list[list[str]]:
    if installer == "pip":
        options = ["--quiet", "--disable-pip-version-check", "--no-warn-conflicts", "--target=."]
        return [[sys.executable, "-m", "pip", "install", *options, *packages]]
    if installer == "npm":
        options = ["--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix=."]
        return [["npm", "install", *options, *packages]]
    if installer == "go":
        build = ["build"] if (folder / "main.go").exists() else ["test", "-c"]
        return [
            ["go", "mod", "init", "shop"],
            ["go", "get", *packages],
            ["go", *build, "-mod=mod", "-buildvcs=false", "-o", "program"],
        ]
    exact = [package.replace("@", "@=") for package in packages]
    return [
        ["cargo", "init", "--quiet", "--vcs=none", "--name=program"],
        ["cargo", "add", "--quiet", "--no-default-features", *exact],
        ["cargo", "build", "--quiet"],
        ["cp", "../target/debug/program", "."],
    ]
