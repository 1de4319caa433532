"""Print everything that users of the installed straybit can call, implement,
import, type or read, one fact per line.

Run `python tests/released/surface.py VERSION` once when a version is released:
it writes `VERSION.txt`, in the format of `lists.py`.
`test_surface.py` compares every recorded version with today's code.
The script only uses what released versions have,
so it can also record an older one, with the Python that has it.
"""

from __future__ import annotations

import enum
import importlib.util
import inspect
import json
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import chdir, redirect_stdout, suppress
from functools import cache
from importlib.metadata import distribution
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import get_args
from xml.etree import ElementTree

import lists
import msgspec
import outputs
from programs import STORED, STRAYBIT, serve_shop
from shapes import TYPE_NAMES, describe_file, keys_of

MODULES = (
    "straybit",
    "straybit.target",
    "straybit.testing",
    "straybit.traffic",
    "straybit_faults.client",
    "straybit_faults.receipt",
    "straybit_faults.wire",
    "straybit_faults.wires",
    "straybit_faults.wires.framed",
)
"""The modules that the documentation shows to users."""

NAMES = {
    "straybit.apps.follow.history.replay": ("judge_history",),
    "straybit.follow.history.replay": ("judge_history",),
    "straybit.search.systems.clients": ("HOST", "RespClient"),
    "straybit.search.systems.history": ("StoredValue",),
    "straybit.search.systems.programs": ("Program",),
    "straybit.search.systems.replicated": ("Replicated",),
    "straybit.systems.clients": ("HOST", "RespClient"),
    "straybit.systems.history": ("StoredValue",),
    "straybit.systems.programs": ("Program",),
    "straybit.systems.replicated": ("Replicated",),
    "straybit.targets.command": ("Command",),
    "straybit.targets.reference.traffic": ("Traffic",),
    "straybit.targets.s3": ("S3Server",),
    "straybit.trial.history_file": ("read_histories",),
    "straybit.trial.record": ("judge_history",),
    "straybit.workload.object_client": ("require_success",),
    "straybit_faults.about": ("About",),
    "straybit_faults.wires.grammar": ("Session",),
    "straybit_faults.wires.lines": ("LineKind", "Lines"),
}
"""Modules of which the documentation and the examples show only these names."""

RECIPE_CLASSES = {
    "straybit.chaos.site.FaultSite": "groups machines network",
    "straybit.trial.checkers.findings.TrialFindings": (
        "clients delivery detection ledgers recovery rots spread"
    ),
    "straybit.trial.fault.Fault": "apply explain_miss is_outage links receipts revert services",
    "straybit.trial.history.TrialHistory": (
        "budgets data exits faults id notices operations probes rot states title"
    ),
    "straybit.workload.operations.DataWrite": "began ended",
    "straybit.workload.operations.StoreHistory": "acknowledged audit older_writes writes",
    "straybit_faults.draw.Draw": "",
    "straybit_faults.toxics.content.Change": "mask value",
    "straybit_faults.toxics.content.Content": "changes field message",
}
"""Internal classes that the architecture page of 0.6 imports, with the members that it uses."""

DRIVER_NAMES = {
    "drivers.FollowerError": "",
    "drivers.KeyDriver": (
        "_as_refusal _open _open_socket _request add delete get only_leaders_write put put_if read "
        "remove_data require_health require_leader require_login server_errors settings_type surveyor"
    ),
    "drivers.LoginError": "",
    "drivers.RefusedError": "",
    "drivers.ReplicaSurveyor": "settings version",
    "drivers.StoreSettings": "default_port",
    "drivers.UnmetError": "",
    "drivers.before_sending": "",
    "drivers.contract.Contract": "server_type",
    "drivers.contract.KeyServer": (
        "add_node add_users_data inventory kind leader misses_peer_s require_ready settings start "
        "values"
    ),
    "drivers.contract.Node": "name port",
    "drivers.contract.free_port": "",
}
"""What the guide to adding a store imports from straybit, with the members that it lists."""

GROUPS = ("straybit.wires", "straybit.targets")
"""The groups in which other packages can register their own."""

FIXTURES = """
import socket
import pytest
import surface
from straybit import BitFlip, Kill, Storm, pytest_plugin
from straybit_nodes.topology import Topology

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

def test_fixtures(request, cluster):
    names = [name for name, value in vars(pytest_plugin).items() if "FixtureFunction" in type(value).__name__]
    surface.ANSWERS.extend(f"pytest fixture {name}" for name in names)
    options = request.config._parser
    for group in options._groups:
        for option in group.options:
            about = option.attrs()
            for name in option.names():
                if "straybit" in name:
                    value = "no value" if about.get("action", "store") != "store" else "a value"
                    surface.ANSWERS.append(f"pytest option {name} takes {value}")
    surface.ANSWERS.extend(f"pytest setting {name}" for name in options._inidict if "straybit" in name)
    surface.ANSWERS.extend(surface.describe_members("cluster", type(cluster)))
    if "straybit_link" in names:
        link = request.getfixturevalue("straybit_link")
        server = socket.create_server(("127.0.0.1", 0))
        surface.ANSWERS.extend(surface.describe_call("straybit_link", link))
        own = link(f"127.0.0.1:{server.getsockname()[1]}", wire="http1")
        surface.ANSWERS.extend(surface.describe_members("straybit_link()", type(own)))
        surface.ANSWERS.extend(surface.describe_attributes("straybit_link()", own, "host", "port", "url"))

def test_trial(cluster):
    with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)) as trial:
        pass
    surface.ANSWERS.extend(surface.describe_fields("trial.record", trial.record))

def test_storm(cluster):
    with cluster.trial(Storm(rounds=1, faults=[Kill], hold_s=[1])) as storm:
        pass
    surface.ANSWERS.extend(surface.describe_fields("storm.record", storm.record))
    surface.ANSWERS.extend(surface.describe_fields("storm.record.rounds[]", storm.record.rounds[1]))

def test_partition(cluster):
    with cluster.partition("gossip-1:gossip-2") as partition:
        surface.ANSWERS.extend(surface.describe_call("cluster.partition().heal", partition.heal))

class TestWithStorage:
    @pytest.fixture
    def straybit_target(self):
        return Topology()

    def test_s3(self, cluster):
        client = cluster.s3("lb-1")
        surface.ANSWERS.extend(surface.describe_members("cluster.s3()", type(client)))
        surface.ANSWERS.extend(surface.describe_attributes("cluster.s3().mode", client.mode, "name", "checksum"))
        reply = client.create_bucket("bucket")
        surface.ANSWERS.extend(surface.describe_fields("cluster.s3() reply", reply))
        client.close()
"""
ANSWERS: list[str] = []
"""What the test above finds out."""

ROUTES = (
    ("GET", "/version", None),
    ("POST", "/proxies", {"name": "a", "listen": "127.0.0.1:0", "upstream": "UPSTREAM"}),
    ("POST", "/populate", [{"name": "b", "listen": "127.0.0.1:0", "upstream": "UPSTREAM"}]),
    ("GET", "/proxies", None),
    ("GET", "/proxies/a", None),
    ("POST", "/proxies/a", {"enabled": True}),
    ("PATCH", "/proxies/a", {"enabled": True}),
    ("POST", "/proxies/a/toxics", {"name": "t", "type": "latency", "attributes": {"latency": 1}}),
    ("GET", "/proxies/a/toxics", None),
    ("GET", "/proxies/a/toxics/t", None),
    ("POST", "/proxies/a/toxics/t", {"attributes": {"latency": 2}}),
    ("PATCH", "/proxies/a/toxics/t", {"attributes": {"latency": 2}}),
    ("DELETE", "/proxies/a/toxics/t", None),
    ("POST", "/reset", None),
    ("GET", "/metrics", None),
    ("GET", "/receipts?proxy=a&toxic=t&connection=1&delivered=true&since=0", None),
    ("GET", "/traffic?since=0&receipts=0", None),
    ("GET", "/events?since=0", None),
    ("DELETE", "/proxies/a", None),
)
"""Requests to the proxy's API.

`UPSTREAM` stands for the address of a socket that this script listens on.
"""


def describe(name: str, what: object) -> Iterator[str]:
    """Yield facts about a class, a function or a constant."""
    if not isinstance(what, type):
        yield from describe_call(name, what) if callable(what) else [f"{name} exists"]
        return
    yield f"{name} is a class"
    for base in what.__mro__[1:]:
        if issubclass(base, Exception):
            yield f"{name} is a {base.__name__}"
    if issubclass(what, enum.Enum):
        yield from (f"{name}.{member.name} is {member.value!r}" for member in what)
        return
    if not getattr(what, "_is_protocol", False):
        yield from describe_call(name, what)
    yield from describe_members(name, what)


def describe_members(name: str, what: type) -> Iterator[str]:
    """Yield facts about the methods and attributes of a class."""
    for field in getattr(what, "__struct_fields__", None) or getattr(
        what, "__dataclass_fields__", ()
    ):
        yield f"{name}.{field} exists"
    for member in dir(what):
        value = inspect.getattr_static(what, member)
        if member.startswith("_") or type(value).__name__ == "member_descriptor":
            continue
        value = value.__func__ if isinstance(value, classmethod | staticmethod) else value
        if callable(value) and not isinstance(value, type):
            yield from describe_call(f"{name}.{member}", value)
        else:
            yield f"{name}.{member} exists"


def describe_attributes(name: str, value: object, *attributes: str) -> Iterator[str]:
    """Yield which of these attributes an object has, and the types of those that JSON has, too."""
    for attribute in attributes:
        if hasattr(value, attribute):
            yield f"{name}.{attribute} exists"
        for kind, type_name in TYPE_NAMES.items():
            if type(getattr(value, attribute, None)) is kind:
                yield f"{name}.{attribute} can be {type_name}"


def describe_fields(name: str, record: object) -> Iterator[str]:
    """Yield facts about all public attributes of a record."""
    yield from describe_attributes(
        name, record, *(member for member in dir(record) if not member.startswith("_"))
    )


def describe_call(name: str, what: Callable[..., object]) -> Iterator[str]:
    """Yield facts about the arguments.

    One that is `needed` may become optional, but not the other way round.
    """
    yield f"{name} can be called"
    with suppress(ValueError):  # without a signature
        arguments = [one for one in signature_of(what).parameters.values() if one.name != "self"]
        for place, one in enumerate(arguments):
            if one.kind in (one.POSITIONAL_ONLY, one.POSITIONAL_OR_KEYWORD):
                yield f"{name} takes {one.name} in place {place + 1}"
            if one.kind in (one.KEYWORD_ONLY, one.POSITIONAL_OR_KEYWORD):
                yield f"{name} takes {one.name}="
            if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
                yield (
                    f"{name} takes any {'name' if one.kind is one.VAR_KEYWORD else 'number'} "
                    "of arguments"
                )
            elif one.default is one.empty:
                yield f"{name} needs {one.name}"


def signature_of(what: Callable[..., object]) -> inspect.Signature:
    """Return the signature; that of a class whose `__new__` takes anything is
    that of its `__init__`.
    """
    signature = inspect.signature(what)
    takes_anything = all(
        one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in signature.parameters.values()
    )
    return (
        inspect.signature(what.__init__) if takes_anything and isinstance(what, type) else signature
    )


def python_facts() -> Iterator[str]:
    """Yield what can be imported, and the keys of `x-straybit`."""
    for module in (*MODULES, *NAMES):
        with suppress(ModuleNotFoundError):
            found = importlib.import_module(module)
            names = NAMES.get(module) or exported_names(found)
            for name in dict.fromkeys([*names, *recorded_names(module)]):
                if not inspect.ismodule(getattr(found, name, found)):
                    yield from describe(f"{module}.{name}", getattr(found, name))
    yield from recipe_facts()
    yield from driver_facts()
    for module in ("hints", "description.hints"):  # until 0.6, and since
        with suppress(ModuleNotFoundError):
            hints = importlib.import_module(f"straybit.targets.compose.{module}")
            yield from describe_keys("x-straybit", hints.Hints)
    for entry in distribution("straybit").entry_points:
        yield f"entry point {entry.group} {entry.name}"


def recipe_facts() -> Iterator[str]:
    """Yield which of `RECIPE_CLASSES` and their members exist. `test_recipes.py` calls them."""
    for path, members in RECIPE_CLASSES.items():
        module, _, name = path.rpartition(".")
        try:
            found = getattr(importlib.import_module(module), name)
        except (ModuleNotFoundError, AttributeError):
            continue
        yield f"{path} exists"
        present = {*dir(found), *inspect.get_annotations(found)}
        yield from (f"{path}.{member} exists" for member in members.split() if member in present)


def driver_facts() -> Iterator[str]:
    """Yield facts about `DRIVER_NAMES`. The other members of those classes may change."""
    for path, members in DRIVER_NAMES.items():
        module, _, name = f"straybit.{path}".rpartition(".")
        try:
            found = getattr(importlib.import_module(module), name)
        except (ModuleNotFoundError, AttributeError):
            continue
        if members:
            yield from describe_base_class(path, found, members.split())
        else:
            yield from describe(path, found)


def describe_base_class(name: str, what: type, members: list[str]) -> Iterator[str]:
    """Yield facts about some members of a class, and the methods that a subclass must define."""
    yield f"{name} can be called"
    for method in getattr(what, "__abstractmethods__", ()):
        yield f"{name} needs the method {method}"
    declared = {field for base in what.__mro__ for field in inspect.get_annotations(base)}
    for member in members:
        value = getattr(what, member, None)
        if inspect.isfunction(value):
            yield from describe_call(f"{name}.{member}", value)
        elif hasattr(what, member) or member in declared:
            yield f"{name}.{member} exists"


def describe_keys(name: str, annotation: object) -> Iterator[str]:
    """Yield the keys that a section of a file accepts, with those of the sections inside it."""
    for argument in get_args(annotation):
        yield from describe_keys(name, argument)
    if isinstance(annotation, type) and issubclass(annotation, msgspec.Struct):
        for field in msgspec.structs.fields(annotation):
            yield f"{name} has {field.encode_name}"
            yield from describe_keys(f"{name} {field.encode_name}", field.type)


def exported_names(module: ModuleType) -> list[str]:
    """Return the `__all__` of a module, or else the public names that it defines."""
    home = module.__name__
    defined = (
        name for name, value in vars(module).items() if getattr(value, "__module__", home) == home
    )
    public = [name for name in defined if not name.startswith("_")]
    names = getattr(module, "__all__", None) or public
    return [name for name in names if not is_standard(name, getattr(module, name))]


def is_standard(name: str, value: object) -> bool:
    """Return whether the standard library has this value under this name.

    The `__all__` of a moved module also lists what that module has imported.
    """
    home = getattr(value, "__module__", None) or ""
    is_in_library = home.partition(".")[0] in sys.stdlib_module_names
    return is_in_library and getattr(sys.modules[home], name, None) is value


def recorded_names(module: str) -> Iterator[str]:
    """Yield the names that released versions had in a module,
    since it may still find them without listing them.
    """
    for fact in recorded_python_facts():
        if fact.startswith(f"{module}."):
            yield fact.removeprefix(f"{module}.").split()[0].split(".")[0]


@cache
def recorded_python_facts() -> set[str]:
    """Return what could be imported in any released version."""
    return {fact for facts in lists.read_versions().values() for fact in facts["python"]}


def pytest_facts() -> Iterator[str]:
    """Yield options, settings and fixtures, and what the fixtures return."""
    import pytest

    sys.modules["surface"] = sys.modules[__name__]
    with TemporaryDirectory() as folder:
        path = Path(folder, "test_surface_of_fixtures.py")
        path.write_text(FIXTURES)
        options = ["-q", "-p", "no:cacheprovider", f"--rootdir={folder}", "--straybit-backend=sim"]
        with chdir(folder), redirect_stdout(sys.stderr):
            assert pytest.main([*options, "--junitxml=junit.xml", str(path)]) == 0
        report = Path(folder, "straybit-out/pytest")
        yield from (f"pytest writes {file.relative_to(folder)}" for file in report.iterdir())
        for entry in ElementTree.parse(Path(folder, "junit.xml")).iter("property"):
            yield f"pytest adds the JUnit property {entry.attrib['name']}"
    yield from ANSWERS


def command_facts() -> Iterator[str]:
    """Yield commands, their options, and the names that `straybit list` prints."""
    import click
    from click.testing import CliRunner

    from straybit.cli import cli

    def walk(name: str, command: click.Command) -> Iterator[str]:
        yield f"command {name}"
        context = click.Context(command)
        for parameter in command.params:
            if isinstance(parameter, click.Argument):
                yield f"{name} takes a word"
                if parameter.nargs == -1:
                    yield f"{name} takes any number of words"
                yield from (
                    f"{name} takes {choice}" for choice in getattr(parameter.type, "choices", ())
                )
                continue
            value = "no value" if getattr(parameter, "is_flag", False) else "a value"
            for option in (*parameter.opts, *parameter.secondary_opts):
                yield f"{name} {option} takes {value}"
                yield from (
                    f"{name} {option}={choice}" for choice in getattr(parameter.type, "choices", ())
                )
            if parameter.required:
                yield f"{name} needs {parameter.opts[0]}"
        if isinstance(command, click.Group):
            for each in command.list_commands(context):
                found = command.get_command(context, each)
                assert found is not None
                yield from walk(f"{name} {each}", found)

    commands = list(walk("straybit", cli))
    yield from commands
    for line in commands:
        what = line.removeprefix("straybit list takes ")
        if what != line and " " not in what:
            listed = CliRunner().invoke(cli, ["list", what, "--json"], catch_exceptions=False)
            assert listed.exit_code == 0, listed.output
            rows = json.loads(listed.stdout)
            yield from keys_of(f"list {what}: --json", rows)
            for row in rows:
                about = (row.get("wire") or row.get("of") or "") if what != "links" else ""
                yield " ".join(
                    filter(None, ("listed", what, about, row.get("message") or "", row["name"]))
                )


def proxy_facts() -> Iterator[str]:
    """Yield routes of the API with the keys of their answers, and the attributes of toxics."""
    import urllib3

    from straybit_faults.toxics import TOXICS

    for name, toxic in TOXICS.items():
        yield from (f"toxic {name} has {field}" for field in toxic.__struct_fields__)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        subprocess.Popen(
            [*STRAYBIT, "proxy", "--port=0"], stdout=subprocess.PIPE, text=True
        ) as proxy,
    ):
        try:
            assert proxy.stdout is not None
            url, upstream = (
                proxy.stdout.readline().split()[-1],
                f"127.0.0.1:{server.getsockname()[1]}",
            )
            for method, path, body in ROUTES:
                sent = json.loads(json.dumps(body).replace("UPSTREAM", upstream))
                answer = urllib3.request(method, url + path, json=sent, redirect=False, timeout=10)
                route = f"route {method} {path.partition('?')[0]}"
                yield f"{route} answers {answer.status}"
                for line in (
                    answer.data.splitlines()
                    if "json" in answer.headers.get("content-type", "")
                    else ()
                ):
                    yield from keys_of(route, json.loads(line))
        finally:
            proxy.terminate()


def file_facts() -> Iterator[str]:
    """Yield the keys and types in the files that a run, a campaign and a check write."""
    suite = STORED / "suite"
    with TemporaryDirectory() as folder, chdir(folder):
        small = ("--backend=sim", "--servers", "3", "3", "--balancers", "1", "2")
        subprocess.run(
            [*STRAYBIT, "run", "july-2008", *small, "--out=run"], stdout=sys.stderr, check=True
        )
        aim = ("--census=gossip-1:gossip-2/state", "--field=status", "--defences=none")
        subprocess.run(
            [*STRAYBIT, "campaign", *aim, "--out=campaign"], stdout=sys.stderr, check=False
        )
        if importlib.util.find_spec("straybit.check"):
            check_shop(
                suite,
                "--straybit-flips=40",
                f"--straybit-baseline={folder}/baseline.json",
                f"--straybit-report={folder}/check",
            )
        for path in Path().rglob("*"):
            yield from describe_file(str(path), path)
        yield from (f"check writes {path}" for path in Path().glob("check/*"))


def check_shop(suite: Path, *options: str) -> None:
    """Run `pytest --straybit-check` on the tests of the shop."""
    command = [
        sys.executable,
        "-m",
        "pytest",
        suite,
        "-p",
        "no:cacheprovider",
        f"--rootdir={suite}",
    ]
    with serve_shop(suite) as variables:
        environment = os.environ | variables | {"PYTHONPATH": str(suite)}
        subprocess.run(
            [*command, "--straybit-check", *options],
            env=environment,
            stdout=sys.stderr,
            check=False,
        )


SECTIONS: dict[str, Callable[[], Iterator[str]]] = {
    "python": python_facts,
    "pytest": pytest_facts,
    "commands": command_facts,
    "proxy": proxy_facts,
    "files": file_facts,
    "checks": outputs.check_facts,
    "disruptions": outputs.disruption_facts,
    "systems": outputs.system_facts,
    "json": outputs.json_facts,
    "runs": outputs.run_facts,
}


def main() -> None:
    """Print a section, or record a version."""
    os.environ.setdefault("COLUMNS", "120")
    if sys.argv[1] in SECTIONS:
        print("\n".join(sorted(set(SECTIONS[sys.argv[1]]()))))
        return
    lists.record(sys.argv[1], {section: read_section(section) for section in SECTIONS})


def read_section(section: str) -> set[str]:
    """Return the facts of one section, from a new process."""
    command = [sys.executable, __file__, section]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True)
    return set(done.stdout.splitlines())


if __name__ == "__main__":
    main()
