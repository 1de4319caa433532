"""The images of a real product before and after an update, made from packages on PyPI."""

from __future__ import annotations

import hashlib
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from product import HERE

UPDATES = HERE / "updates"


@dataclass(frozen=True)
class Release:
    """One version of a product."""

    version: str
    packages: list[str]
    as_of: str
    """The last day whose packages are used, so that the dependencies are those of that time."""
    is_planted: bool = False
    """Whether the product's planted.Dockerfile adds a loss to one of its migrations."""

    @property
    def tag(self) -> str:
        return f"{self.version}-planted" if self.is_planted else self.version


def image_name(product: str, tag: str) -> str:
    return f"straybit-{product}:{tag}"


def build_image(image: str, base: str, dockerfile: Path, context: Path) -> None:
    command = ["docker", "build", "--quiet", "--network=none", f"--tag={image}"]
    command += [f"--build-arg=BASE={base}", f"--file={dockerfile}", str(context)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def build_packages(release: Release) -> str:
    """Return an image with Python and the packages of a release. Reuse it if the engine has it."""
    dockerfile = UPDATES / "packages.Dockerfile"
    inputs = [release.as_of, *release.packages, dockerfile.read_text()]
    checksum = hashlib.sha256("\n".join(inputs).encode()).hexdigest()
    image = f"straybit-packages:{checksum[:12]}"
    inspected = subprocess.run(
        ["docker", "image", "inspect", image], capture_output=True, check=False
    )
    if inspected.returncode == 0:
        return image

    with tempfile.TemporaryDirectory() as context:
        install = [sys.executable, "-m", "uv", "pip", "install", "--quiet", "--system-certs"]
        install += ["--python=3.11", "--compile-bytecode", f"--target={context}/packages"]
        install += [f"--exclude-newer={release.as_of}", *release.packages]
        subprocess.run(install, cwd=context, check=True)
        build_image(image, "python:3.11-slim-bookworm", dockerfile, Path(context))
    return image


def build_release(recipe: Path, release: Release) -> None:
    """Make the image that `image_name` names for a release."""
    image = image_name(recipe.name, release.version)
    build_image(image, build_packages(release), recipe / "Dockerfile", recipe)
    if release.is_planted:
        planted = image_name(recipe.name, release.tag)
        build_image(planted, image, recipe / "planted.Dockerfile", recipe)
