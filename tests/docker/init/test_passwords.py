"""Passwords in files with mistakes, as the real compose reads them. Nothing is started."""

import json
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.cli import cli
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import read_description

pytestmark = pytest.mark.docker

SERVICES = "services:\n  db:\n    image: redis\n"
HEAD = "# A description\n# in a file of its own\nx-straybit-for: compose.yaml\n"
STORE = "x-straybit:\n  stores:\n    db:\n      kind: redis\n      "
"""After SERVICES or HEAD, the next setting is in line 8."""
MARK = "q7x"
"""Every word of every password has this."""


@pytest.fixture(autouse=True)
def _folder(docker_engine, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for variable in ("COMPOSE_FILE", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME"):
        monkeypatch.delenv(variable, raising=False)
    Path("compose.yaml").write_text(SERVICES)
    yield
    gate.forget()


def read(name, text):
    Path(name).write_text(text)
    return read_description(
        Application(Mock(containers=lambda _: []), [name]), Description(), pytest.fail
    )


def error_of(name, text):
    """Return the message, and require that no part of the exception has the password."""
    with pytest.raises((EngineError, TargetError)) as caught:
        read(name, text)
    assert MARK not in repr([caught.value, vars(caught.value), caught.value.__context__])
    return str(caught.value)


@pytest.mark.parametrize(("name", "head"), [("straybit.yaml", HEAD), ("compose.yaml", SERVICES)])
@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ("password: 'Aq7x${Bq7x'", "a dollar sign and a brace"),
        ("user: root:aq7x${}", "a dollar sign and a brace"),
        ("password: Aq7x${Bq7x:?Cq7x}", "required variable"),
        ("password: *Aq7x", "unknown anchor"),
        ("password: !!int Aq7x", "cannot"),
        ("password: {{Aq7x}}", "key"),
        ("password: {Aq7x}", "must be a text in quotes"),
        ("host: redis://:Aq7x@db", "localhost"),
        ("nodes: ['redis://:Aq7x@db']", "Rename it"),
        ("password=Aq7x: Bq7x", "has no key"),
    ],
)
def test_a_mistake_in_a_store_gets_its_line_and_cause(name, head, setting, cause):
    """Compose would quote the password, or a piece of it."""
    message = error_of(name, f"{head}{STORE}{setting}\n")
    assert cause in message
    line = 6 if setting.startswith("nodes") else 8
    assert f"line {line} of {name}" in message


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("    environment: ['LOGIN=Aq7x${Bq7x']", 4),
        ("    environment:\n      LOGIN: *aq7x", 5),
        ("    command: |\n      login Aq7x\n      login Bq7x${", 6),
        ("    PASSWORD=Aq7x: 1", 4),
        ("    volumes: ['//me:Aq7x@db:/a:/b:c']", 4),
        ("x-straybit:\n  s3: {db: {secret_key: Aq7x,Bq7x}}", 5),
        ("x-straybit:\n  tls: {db: {Aq7x}}", 5),
        ("x-straybit:\n  groups:\n    all: [postgres://me:Aq7x@db]", 6),
        ("x-straybit:\n  stores:\n    db: {kind: 'redis://:Aq7x@db'}", 6),
    ],
)
def test_a_mistake_elsewhere_gets_its_line(text, line):
    """A password need not have a name that tells it."""
    assert f"line {line} of compose.yaml" in error_of("compose.yaml", f"{SERVICES}{text}\n")


@pytest.mark.parametrize("file", [".env", "db.env"])
@pytest.mark.parametrize("text", ['LOGIN="Aq7x Bq7x', "LOGIN=Aq7x${Bq7x", "Aq7x!Bq7x"])
def test_a_mistake_in_an_env_file_gets_its_line(file, text):
    """That of the project, and that of a service."""
    Path(file).write_text(f"NAME=shop\n{text}\n")
    assert f"line 2 of {file}" in error_of("compose.yaml", f"{SERVICES}    env_file: {file}\n")


def test_a_mistake_in_an_included_file_gets_its_line():
    """Compose does not name that file."""
    Path("part.yaml").write_text("services:\n  web:\n    command: Aq7x${Bq7x\n")
    assert "line 3 of part.yaml" in error_of("compose.yaml", f"{SERVICES}include: [part.yaml]")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("    depends_on: [cach]", 'undefined service "cach"'),
        ("    command: run ${TOKEN:?ask for one}", "TOKEN is missing a value: ask for one"),
    ],
)
def test_compose_still_names_what_is_no_password(text, words):
    """These are plain names, and the message of a required variable."""
    assert words in error_of("compose.yaml", f"{SERVICES}{text}\n")


@pytest.mark.parametrize("setting", ["password: 'Aq7x${Bq7x'", "host: redis://:Aq7x@db"])
@pytest.mark.timeout(300)
def test_no_output_and_no_report_has_the_password(setting, pytester):
    """That holds for the fullest traceback, and for the commands."""
    Path("compose.yaml").write_text(SERVICES)
    Path("straybit.yaml").write_text(f"{HEAD}{STORE}{setting}\n")
    pytester.makepyfile("def test_it(cluster): pass")
    options = ["--straybit-target=straybit.yaml", "--full-trace", "-l", "--junitxml=junit.xml"]
    result = pytester.runpytest_subprocess(*options)
    result.assert_outcomes(errors=1)
    outputs = [result.stdout.str() + result.stderr.str(), Path("junit.xml").read_text()]
    for words in (["links", "--file=straybit.yaml", "--", "true"], ["check", "straybit.yaml"]):
        outputs.append(CliRunner().invoke(cli, words).output)
    assert all("line 8 of straybit.yaml" in output for output in outputs)
    reports = [path.read_text() for path in Path().glob("straybit-out/**/*.*")]
    assert reports
    assert MARK not in "".join([*outputs, *reports])


@pytest.mark.parametrize(
    ("spelling", "received", "cause"),
    [
        ("012345", "5349", "single quotes"),
        ("1e3", "1000", "single quotes"),
        ("0x1F", "31", "single quotes"),
        ("1_000", "1000", "single quotes"),
        ("2001-01-01", "2001-01-01T00:00:00Z", "single quotes"),
        ("!Aq7x", "", "single quotes"),
        ("&Aq7x", "", "single quotes"),
        ("#Aq7x", "", "single quotes"),
        ("ab$cd", "ab", "write $$$$"),
        ("'$ecret'", "", "write $$$$"),
    ],
)
def test_a_password_that_is_changed_gets_a_warning(spelling, received, cause, caplog):
    """straybit goes on, because the server may have been given the same spelling."""
    description = read("straybit.yaml", f"{HEAD}{STORE}password: {spelling}\n")
    assert description.stores["db"].password == received
    (warning,) = caplog.messages
    assert "stores.db.password in line 8 of straybit.yaml" in warning
    assert cause in warning
    assert spelling not in warning


@pytest.mark.parametrize("spelling", ["true", "1.50"])
def test_a_password_that_is_no_text_is_refused(spelling):
    """The message says how to write it."""
    message = error_of("straybit.yaml", f"{HEAD}{STORE}password: {spelling}\n")
    assert "password must be a text in quotes. See line 8" in message


def test_passwords_that_arrive_as_written_get_no_warning(caplog, monkeypatch):
    """Nor does one that comes from a variable."""
    monkeypatch.setenv("LOGIN", "012345")
    passwords = {
        "'012345'": "012345",
        "12345": "12345",
        "yes  # a comment": "yes",
        "$LOGIN": "012345",
        "ab$$$$cd": "ab$$cd",
        "*login": "0x1F",
    }
    services = {f"db-{number}": {"image": "redis"} for number in range(len(passwords))}
    lines = [
        f"services: {json.dumps(services)}",
        "x-login: &login '0x1F'",
        "x-straybit:",
        " stores:",
    ]
    for service, spelling in zip(services, passwords, strict=True):
        lines += [f"  {service}:", "   kind: redis", f"   password: {spelling}"]
    stores = read("compose.yaml", "\n".join(lines)).stores
    assert [stores[service].password for service in services] == list(passwords.values())
    assert caplog.messages == []


def test_settings_are_read_in_any_usual_spelling():
    """Compose delivers `yes`, `on` and `off` as text, and -1 as a number."""
    services = {name: {"image": "redis"} for name in "abcde"}
    text = f"""services: {json.dumps(services)}\nx-straybit:
        stores:
          a: {{kind: NATS, storage: File, tls: yes}}
          b: {{kind: kafka, acks: ALL, tls: Off}}
          c: {{kind: kafka, acks: -1}}
          d: {{kind: postgres, synchronous_commit: on}}
          e: {{kind: postgres, synchronous_commit: off}}
    """
    stores = read("compose.yaml", text).stores
    assert (stores["a"].storage, stores["a"].tls, stores["b"].tls) == ("file", True, False)
    assert (stores["b"].acks, stores["c"].acks) == ("all", -1)
    assert (stores["d"].synchronous_commit, stores["e"].synchronous_commit) == ("on", "off")
