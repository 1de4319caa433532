"""Look at the engine's images, and get those that the user has asked for."""

from __future__ import annotations

from collections.abc import Callable, Collection

from straybit.backends.containers.engine import Engine, ask_docker
from straybit.backends.containers.images import find_image
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.application import COMPOSE_TIMEOUT_S
from straybit.targets.compose.copying import keys
from straybit.targets.compose.description.asking import ask_about_model
from straybit.targets.compose.description.links import Model
from straybit.waiting import waiting_for


def name_image(model: Model, service: str) -> str:
    """Return the name under which compose looks for the image of a service."""
    return str(model["services"][service].get("image") or f"{model['name']}-{service}")


def is_local(service: Model) -> bool:
    """Return whether compose may neither pull nor build the image of a service."""
    return service.get("pull_policy") == "never" and "build" not in service


def require_local_images(engine: Engine, model: Model, services: Collection[str]) -> None:
    """Raise TargetError if a service has `pull_policy: never`, and Docker lacks its image."""
    for service in services:
        settings, image = model["services"][service], name_image(model, service)
        if is_local(settings) and not find_image(engine, image):
            raise TargetError(
                f"The engine lacks {image}, the image of {service}, which has "
                "`pull_policy: never`. Build or pull that image first."
            )


def pull_missing(engine: Engine, images: Collection[str], say: Callable[[str], None]) -> None:
    """Pull only the images that Docker lacks, so that no existing tag changes its image.

    Raises EngineError.
    """
    for image in sorted(set(images)):
        if not find_image(engine, image):
            say(f"Pulling {image}.")
            with waiting_for(f"the pull of {image}", COMPOSE_TIMEOUT_S):
                what = f"{image} cannot be pulled"
                ask_docker(["pull", "--quiet", "--", image], budget_s=COMPOSE_TIMEOUT_S, what=what)


def build_image(model: Model, service: str, say: Callable[[str], None]) -> None:
    """Build the image of a service, under no other name than its own. Raises EngineError."""
    image, settings = name_image(model, service), model["services"][service]
    build = keys.passing(settings["build"], keys.BUILD)
    build["additional_contexts"] = {
        key: _as_image(context, model)
        for key, context in (settings["build"].get("additional_contexts") or {}).items()
    }
    alone = {"image": image, "build": build, **keys.passing(settings, {"platform": keys.PASSES})}
    project = {"name": model["name"], "services": {service: alone}}
    say(f"Building {image}.")
    with waiting_for(f"the build of {image}", COMPOSE_TIMEOUT_S):
        ask_about_model(
            {**project, "secrets": model.get("secrets") or {}},
            "build",
            what=f"{image} cannot be built",
            budget_s=COMPOSE_TIMEOUT_S,
        )


def _as_image(context: str, model: Model) -> str:
    if not context.startswith("service:"):
        return context
    return f"docker-image://{name_image(model, context.removeprefix('service:'))}"
