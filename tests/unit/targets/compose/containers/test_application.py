"""Which containers are the application, according to an engine's list of containers."""

import json
from unittest.mock import Mock

import pytest

from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.selection import Selection
from straybit.targets.compose.description.description import Description, describe_ignored
from straybit.targets.compose.session import read_description


def container(name, labels, image="app", state="running"):
    """An entry as Docker Desktop lists it: with null for whatever is empty."""
    empty = dict.fromkeys(("Ports", "Mounts", "NetworkSettings"))
    named = {"Id": name * 12, "Names": [f"/{name}"], "Image": image}
    return {**named, **empty, "State": state, "Labels": labels or None}


def service(project, name, file):
    settings = {
        "project": project,
        "service": name,
        "oneoff": "False",
        "project.config_files": str(file),
        "project.working_dir": str(file.parent),
    }
    labels = {f"com.docker.compose.{key}": value for key, value in settings.items()}
    return container(f"{project}-{name}-1", labels)


def engine_with(*containers):
    def listing(all, filters):
        key, _, value = filters.get("label", "").partition("=")
        return [
            one
            for one in containers
            if not key or (key in (one["Labels"] or {}) and value in ("", one["Labels"][key]))
        ]

    api = Mock(containers=listing, inspect_container=lambda id: {"Id": id})
    return Engine(api, "unix:///engine.sock")


@pytest.fixture
def file(tmp_path, monkeypatch):
    """The compose file of the current folder. It names its project `shop`."""
    web = {"networks": {"default": None}, "environment": {"URL": "redis://queue"}}
    model = {"name": "shop", "services": {"web": web, "queue": {"networks": {"default": None}}}}
    package = "straybit.targets.compose"
    monkeypatch.setattr(f"{package}.containers.application.compose_version", Mock())
    ask_docker = Mock(return_value=json.dumps(model))
    monkeypatch.setattr(f"{package}.description.asking.ask_docker", ask_docker)
    monkeypatch.chdir(tmp_path)
    for variable in ("COMPOSE_PROJECT_NAME", "COMPOSE_FILE"):
        monkeypatch.delenv(variable, raising=False)
    (tmp_path / "compose.yaml").touch()
    return tmp_path / "compose.yaml"


def test_an_override_does_not_replace_the_default_file(file):
    """Compose looks for that only as long as no file is named."""
    application = Application(engine_with())
    assert application.compose("up").options == ()
    (option,) = application.compose("up", added="{}").options
    assert file.samefile(option.removeprefix("--file="))


def test_null_counts_as_no_ports_and_no_mounts(file):
    """Docker Desktop answers so for a container that publishes nothing."""
    application = Application(engine_with(service("shop", "queue", file), container("other", {})))
    assert [*map(str, application.guess_links())] == ["web -> queue:6379"]
    assert application.volumes() == {"queue": []}


@pytest.mark.parametrize(
    ("running", "variable", "project"),
    [
        (["ci-17"], "", "ci-17"),
        (["ci-17", "shop"], "", "shop"),
        (["ci-17", "ci-18"], "ci-18", "ci-18"),
    ],
)
def test_the_project_is_the_one_that_runs_from_the_file(
    file, monkeypatch, running, variable, project
):
    """Among several, the variable or the file's own name decides."""
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", variable)
    elsewhere = service("other", "web", file.parent / "other" / "compose.yaml")
    engine = engine_with(elsewhere, *(service(name, "web", file) for name in running))
    assert Application(engine).project == project


def test_two_projects_from_one_file_need_a_choice(file):
    """Flipping bits in the wrong one would damage its data."""
    engine = engine_with(service("ci-17", "web", file), service("ci-18", "web", file))
    with pytest.raises(EngineError, match="ci-17, ci-18. Choose one with COMPOSE_PROJECT_NAME"):
        Application(engine)


def test_a_running_service_that_the_file_lacks_belongs_to_the_application(file):
    """It may have been removed from the file since."""
    assert "mail" in Application(engine_with(service("shop", "mail", file))).model["services"]


def test_containers_of_testcontainers_are_called_after_their_images():
    """Their names differ in each run. Ryuk is left alone, and so are containers without the label."""
    label = {"org.testcontainers": "true"}
    engine = engine_with(
        container("brave_tesla", label, "docker.io/library/postgres:16"),
        container("orders-db", label, "postgres:16"),
        container("eager_bohr", label, "testcontainers/ryuk:0.8.1"),
        container("other", {}),
    )
    for selector in ("org.testcontainers", "org.testcontainers=true"):
        assert sorted(Selection(engine, [], [selector]).by_name()) == ["orders-db", "postgres"]


def test_hints_that_compose_drops_are_named(tmp_path):
    """Compose keeps `x-straybit` only at the top level of the files that it is given."""
    (tmp_path / "parts").mkdir()
    files = {
        "compose.yaml": "include: [parts/a.yaml]  # not c.yaml\nx-straybit: {}\n",
        "parts/a.yaml": "include:\n  - path: b.yml\n",
        "parts/b.yml": "x-straybit: {}\n",
        "c.yaml": "services:\n  web:\n    x-straybit: {}\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert [*describe_ignored([tmp_path / "compose.yaml"])] == [
        "x-straybit in the included file b.yml is not read. Move it to the top level of compose.yaml."
    ]
    assert "under another key in c.yaml" in next(describe_ignored([tmp_path / "c.yaml"]))


def test_an_override_file_that_is_left_out_is_named(file):
    """Compose only leaves it out if a file is given."""
    file.with_name("compose.override.yaml").touch()
    warnings = []
    read_description(Application(engine_with()), Description(), warnings.append)
    assert warnings == []
    read_description(Application(engine_with(), [str(file)]), Description(), warnings.append)
    assert warnings[0].startswith("compose.override.yaml is left out.")
