"""`follow`, `disrupt` and `links` use no copy, and so need a permission for data that exists."""

import json
import shlex

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


@pytest.fixture
def app(app):
    """The application, without `copy: false`."""
    del app.description["copy"]
    app.write()
    yield app
    app.compose("down", "--volumes", "--timeout=0")


def add_running_container(app):
    app.compose("up", "--detach", "store")
    return f"the container {app.container('store')}"


def add_stopped_container(app):
    app.compose("create", "store")
    return f"the container {app.container('store')}"


def add_volume(app):
    app.services["store"]["volumes"] = ["orders:/data"]
    app.rest["volumes"] = {"orders": {}}
    app.write()
    app.compose("create", "store")
    app.compose("down")
    return f"{app.name}_orders, to which store can write"


def add_folder(app):
    (app.folder / "uploads").mkdir()
    (app.folder / "uploads" / "photo").write_text("precious")
    app.web["volumes"].append("./uploads:/uploads")
    app.write()
    return "uploads, to which web can write"


def list_objects(app):
    """Return the application's containers with their states, its volumes and its networks."""
    label = f"--filter=label=com.docker.compose.project={app.name}"
    return [
        app.docker("ps", "--all", "--format={{.ID}} {{.State}}", label),
        app.docker("volume", "ls", "--quiet", label),
        app.docker("network", "ls", "--quiet", label),
    ]


@pytest.mark.parametrize(
    "add_data", [add_running_container, add_stopped_container, add_volume, add_folder]
)
def test_data_that_exists_is_refused_before_any_change(app, add_data):
    """The message names the data and the option, and the test never runs."""
    data = add_data(app)
    before = list_objects(app)

    for command in ("follow", "disrupt"):
        _, errors = app.straybit(command, "--", "touch", "has-run", code=2)
        assert data in errors
        assert "pass --in-place" in errors

    assert list_objects(app) == before
    assert not (app.folder / "has-run").exists()


def test_a_new_application_needs_no_permission(app):
    """Its folders are empty, missing or read-only, and its volume is new."""
    (app.folder / "empty").mkdir()
    app.web["volumes"] += ["./empty:/empty", "./missing:/missing", ".:/project:ro", "new:/new"]
    app.rest["volumes"] = {"new": {}}
    app.write()

    assert ("web", "store", "unnoticed") in app.hops()
    assert list_objects(app) == ["", "", ""]


def test_the_option_allows_it_and_stays_in_the_command_to_repeat(app):
    """That command runs as it is printed."""
    app.up()
    options = ["--in-place", "--json", "--follow=19.99"]
    output, _ = app.straybit("follow", *options, "--", *app.order)
    hop = json.loads(output)["hops"][1]

    _, *words = shlex.split(hop["repeat"])
    assert "--in-place" in words
    app.straybit(*words)


def test_links_resets_data_that_exists_only_with_permission(app):
    """The links are listed either way."""
    app.description["reset"] = {"store": "redis-cli del mine"}
    app.up()
    app.shell("store", "redis-cli set mine precious")

    links, errors = app.links()
    assert "web -> store:6379" in links
    assert "`reset` is not run" in errors
    assert app.shell("store", "redis-cli get mine") == "precious"

    app.description["copy"] = False
    app.write()
    assert app.links()[0] == links
    assert app.shell("store", "redis-cli get mine") == ""
