"""Env files, as the real compose reads them. Nothing is started."""

from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.env_files import read_env_file

pytestmark = pytest.mark.docker

WEB = "services:\n  web:\n    image: redis\n"
PART = "services:\n  part:\n    image: redis\n    command: serve ${MOTTO}\n"
LINE = "MOTTO=old-plum-tree\r\n"


@pytest.fixture(autouse=True)
def _folder(docker_engine, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for variable in ("FILE", "PROFILES", "PROJECT_NAME", "ENV_FILES"):
        monkeypatch.delenv(f"COMPOSE_{variable}", raising=False)
    Path("part").mkdir()
    Path("part/compose.yaml").write_text(PART)


def read(text):
    Path("compose.yaml").write_text(text)
    return Application(Mock(containers=lambda _: []), ["compose.yaml"])


def test_values_are_resolved():
    """Compose handles quotes, comments, escapes and variables."""
    lines = ["# A=1", "export B = two # words", 'C="3 \\" # 4"', "D='5\n$6'", "E=", "F=${B}\\n"]
    Path(".env").write_text("\n".join(lines), encoding="utf-8-sig")
    expected = {"B": "two", "C": '3 " # 4', "D": "5\n$6", "E": "", "F": "two\\n"}
    assert dict(read_env_file(Path(".env"))) == expected


@pytest.mark.parametrize(
    ("file", "more"),
    [
        (".env", ""),
        ("web.env", "    env_file: ${NAME:-web}.env"),
        ("web.env", "    env_file: [{path: web.env, format: raw}]"),
        ("part/.env", "include: [part/compose.yaml]"),
        ("part.env", "include: [{path: part/compose.yaml, env_file: part.env}]"),
        (".env", "    secrets: [motto]\nsecrets: {motto: {environment: MOTTO}}"),
    ],
)
def test_a_value_is_masked_by_its_origin(file, more):
    """Its name tells nothing, and a service need not have it as a variable."""
    Path(file).write_text(LINE)
    read(WEB + more)
    assert gate.mask("got old-plum-tree") == "got ***"


def test_the_files_of_compose_env_files_count(monkeypatch):
    """The second uses a variable of the first."""
    Path("a.env").write_text("FRUIT=plum")
    Path("b.env").write_text("MOTTO=old-${FRUIT}-tree")
    monkeypatch.setenv("COMPOSE_ENV_FILES", "a.env,b.env")
    read(WEB)
    assert gate.mask("got old-plum-tree") == "got ***"


def test_a_folder_named_env_is_ignored():
    """Some people keep a virtual environment there."""
    Path(".env").mkdir()
    assert list(read(WEB).model["services"]) == ["web"]


@pytest.mark.parametrize(
    ("file", "more"),
    [
        (".env", ""),
        ("web.env", "    env_file: web.env"),
        ("part/.env", "include: [part/compose.yaml]"),
    ],
)
@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (LINE.encode("utf-16"), "{} is not UTF-8 text. Save it as UTF-8"),
        (LINE.encode("utf-16-le"), "{} is not UTF-8 text. Save it as UTF-8"),
        (b'A=1\nB="plum tree\nC=3\n', "line 2 of {} has a quote that is never closed"),
        (b"A=1\nB=first\nplum+tree/2\n", "line 3 of {} is not of the form NAME=value"),
        (b"A=1\nB=a${plum tree}\nC=3", "line 2 of {} has a dollar sign and a brace"),
        (b"A=1\nB=a${plum:?tree}\nC=3", "line 2 of {} requires a variable that has no value"),
    ],
)
def test_an_error_has_the_file_and_the_cause_but_no_content(file, more, content, cause):
    """Compose quotes the line, and in UTF-16 with a null between its letters."""
    Path(file).write_bytes(content)
    with pytest.raises(EngineError) as caught:
        read(WEB + more)
    assert cause.format(file) in str(caught.value)
    everything = repr([caught.value, vars(caught.value), caught.value.__context__])
    assert "plum" not in everything.replace("\\", "").replace("x00", "")


def test_a_file_that_breaks_during_a_run_is_not_quoted():
    """Compose reads it again for each command."""
    application = read(WEB)
    Path(".env").write_text('MOTTO="plum')
    with closing(Guardian()) as guardian, pytest.raises(EngineError) as caught:
        guardian.do(application.compose("config"))
    assert str(caught.value).endswith("line 1 of .env has a quote that is never closed")
