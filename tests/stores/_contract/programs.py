"""Fetch the servers that Debian lacks into the cache, at their first use."""

import fcntl
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

_POM = """
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>straybit</groupId><artifactId>server</artifactId><version>1</version>
  <dependencies>{}</dependencies>
</project>
"""
_DEPENDENCY = """
<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>
"""


def from_conda(*packages: str) -> Path:
    """Return the prefix of these packages of conda-forge, each given as `NAME=VERSION`."""

    def install(folder: Path) -> None:
        options = ["--yes", "--quiet", "--channel", "conda-forge", "--prefix", str(folder)]
        fetch_with("micromamba", "create", *options, *packages)

    return cached("+".join(packages), install)


def from_go(*modules: str) -> Path:
    """Return a folder with the programs of these Go modules, each given as `PATH@VERSION`."""

    def install(folder: Path) -> None:
        # `go install` would refuse a module that has `replace` directives.
        folder.mkdir()
        fetch_with("go", "mod", "init", "server", cwd=folder)
        fetch_with("go", "get", *modules, cwd=folder)
        paths = [module.partition("@")[0] for module in modules]
        # The images are also built without cgo, so that both share Go's cache.
        fetch_with("go", "build", "-o", ".", *paths, cwd=folder, CGO_ENABLED="0")

    return cached("+".join(modules).replace("/", "-"), install)


def jars_from_maven(*artifacts: str) -> Path:
    """Return a folder with these jars and their dependencies, each as `GROUP:NAME:VERSION`."""

    def install(folder: Path) -> None:
        dependencies = [_DEPENDENCY.format(*artifact.split(":")) for artifact in artifacts]
        folder.mkdir()
        (folder / "pom.xml").write_text(_POM.format("".join(dependencies)))
        _maven(folder, "dependency:copy-dependencies")

    return cached("+".join(artifacts), install)


def archive_from_maven(artifact: str) -> Path:
    """Return a folder with the contents of an archive, given as `GROUP:NAME:VERSION:zip`."""

    def install(folder: Path) -> None:
        folder.mkdir()
        _maven(folder, "dependency:unpack", f"-Dartifact={artifact}")

    return cached(artifact, install)


def cached(name: str, install: Callable[[Path], None]) -> Path:
    """Install a program unless that was done to the end. Several runs may share the cache."""
    cache = Path(os.environ.get("STRAYBIT_CACHE") or Path.home() / ".cache/straybit", "servers")
    cache.mkdir(parents=True, exist_ok=True)
    folder = cache.resolve() / name.replace("=", "-").replace(":", "-")
    with Path(f"{folder}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / ".ready").exists():
            shutil.rmtree(folder, ignore_errors=True)
            install(folder)
            (folder / ".ready").touch()
    return folder


def _maven(folder: Path, *arguments: str) -> None:
    fetch_with("mvn", "--quiet", "--batch-mode", *arguments, "-DoutputDirectory=.", cwd=folder)


def fetch_with(name: str, *arguments: str, cwd: Path | None = None, **variables: str) -> None:
    """Run a package manager. The test fails with its output."""
    program = shutil.which(name) or shutil.which(name, path="/usr/local/bin:/usr/local/go/bin")
    if program is None:
        pytest.fail(f"This server is fetched with {name}, which is not on the path. Install it.")
    result = subprocess.run(
        [program, *arguments],
        cwd=cwd,
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode:
        pytest.fail(f"{name} could not fetch the server:\n{result.stdout}{result.stderr}")
