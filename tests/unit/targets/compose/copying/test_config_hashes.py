"""Whether compose's hash shows a change of a container's settings."""

from types import SimpleNamespace

import pytest

from straybit.backends.containers.details import parse_details
from straybit.targets.compose.copying import config_hashes
from straybit.targets.compose.copying.config_hashes import Match, match_containers


def list_hashes(model, *arguments):
    """Stand for compose, whose hash covers the name of the image, too."""
    return "\n".join(f"{name} {'+'.join(one.values())}" for name, one in model["services"].items())


@pytest.mark.parametrize(("user", "match"), [("app", Match.SAME), ("root", Match.CHANGED)])
def test_another_image_is_no_other_setting(monkeypatch, user, match):
    """Each edit of a tag would otherwise be announced with a setting that nobody has changed."""
    monkeypatch.setattr(config_hashes, "ask_about_model", list_hashes)
    labels = {
        "com.docker.compose.config-hash": "shop:1+app",
        "com.docker.compose.version": "2.40.0",
    }
    container = parse_details({"Config": {"Image": "shop:1", "Labels": labels}})
    model = {"services": {"web": {"image": "shop:2", "user": user}}}
    application = SimpleNamespace(
        ask_compose=lambda command, *_: "2.40.0" if command == "version" else list_hashes(model)
    )
    assert match_containers(application, model, {"web": container}) == {"web": match}
