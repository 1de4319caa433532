"""`straybit image`: the images that the reference cluster needs in containers."""

from __future__ import annotations

from contextlib import closing

import click

from straybit.backends.containers.engine import ask_docker, find_engine
from straybit.backends.containers.images import image_problems, images
from straybit.backends.containers.node_image import BASE, BASE_PYTHON, build_node_image
from straybit.backends.containers.wheels import DOWNLOAD_S
from straybit.cli._options import option
from straybit.cli._screen import busy


@click.command("image")
@click.option(
    "--base",
    default=BASE,
    envvar="STRAYBIT_BASE",
    show_default=True,
    show_envvar=True,
    help="Image to build on. It needs glibc, Python, pip and bash.",
)
@option("--python", default=BASE_PYTHON, metavar="VERSION", help="Version of Python in that image.")
def command(base: str, python: str) -> None:
    """Build the nodes' image from this installation, and download Toxiproxy's if it is missing.

    STRAYBIT_IMAGE and STRAYBIT_TOXIPROXY_IMAGE replace the names of the two images.
    """
    nodes, toxiproxy = images().values()
    with closing(find_engine()) as engine:
        with busy(f"building {nodes}"):
            build_node_image(engine, nodes, base=base, python=python)
        click.echo(f"Built {nodes}.")
        if toxiproxy in image_problems(engine):
            with busy(f"downloading {toxiproxy}"):
                ask_docker(["pull", "--quiet", toxiproxy], budget_s=DOWNLOAD_S)
            click.echo(f"Downloaded {toxiproxy}.")
