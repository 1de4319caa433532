"""The direction of imports: between the three packages, and between the layers of the harness."""

import ast
import re
import subprocess
import sys
from collections.abc import Collection
from functools import cache
from graphlib import CycleError, TopologicalSorter
from itertools import combinations, permutations, product
from pathlib import Path

import pytest

import straybit
from straybit.chaos.workload.catalog import WORKLOADS
from straybit.exports import MODULE_OF

ROOT = Path(__file__).parents[2]
PACKAGES = {"straybit": "harness", "straybit_faults": "faults", "straybit_nodes": "nodes"}
ALLOWED = {
    "straybit": ("straybit", "straybit_faults", "straybit_nodes"),
    "straybit_faults": ("straybit_faults",),
    "straybit_nodes": ("straybit_nodes", "straybit_faults.wire"),
}


@cache
def imports(source: str) -> set[str]:
    """Dotted names that a module imports, wherever in it the import stands."""
    found: set[str] = set()
    nodes: list[ast.AST] = [ast.parse(source)]
    for node in nodes:
        # An expression cannot contain an import, so it is skipped.
        nodes += (child for child in ast.iter_child_nodes(node) if not isinstance(child, ast.expr))
        if isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module:
            found |= {f"{node.module}.{alias.name}" for alias in node.names}
    return found


def strays(package: str, source: str) -> set[str]:
    """Imports of our own packages that the design does not allow in `package`."""
    ours = {name for name in imports(source) if name.split(".")[0] in PACKAGES}
    return {
        name for name in ours if not any(f"{name}.".startswith(f"{ok}.") for ok in ALLOWED[package])
    }


def test_every_module_keeps_to_the_arrows():
    """No module imports against the direction of the design."""
    modules = [
        (package, path)
        for package, top in PACKAGES.items()
        for path in (ROOT / top / package).rglob("*.py")
    ]
    assert len(modules) > 20
    found = {
        str(path.relative_to(ROOT)): strays(package, path.read_text()) for package, path in modules
    }
    assert {path: names for path, names in found.items() if names} == {}


FRONT_DOORS = (
    *("search.campaign", "search.checksum_map", "search.scenarios", "search.systems"),
    *("apps.disrupt", "apps.follow", "apps.scan"),
)
"""The features behind the commands. Only the command line and the plugin import them."""
LAYERS = (
    (
        "target",
        "environment",
        "lost_time",
        "waiting",
        "outcome",
        "stats",
        "inputs",
        "quoting",
        "disk",
        "exports",
    ),
    ("chaos.errors", "chaos.durations", "chaos.steady", "chaos.slow_motion", "causes"),
    ("chaos.history", "journal", "old_files"),
    ("chaos.workload", "chaos.checkers.confirmation", "chaos.checkers.readings"),
    ("backends",),
    ("chaos.checkers", "chaos.gaps", "chaos.instruments", "chaos.examiner"),
    ("causes.ranking",),
    (
        "chaos.workload.once",
        "chaos.workload.mixed",
        "chaos.workload.messages",
        "chaos.workload.transactions",
    ),
    ("chaos.workload.catalog", "chaos.workload.discovery", "chaos.disks", "chaos.maintenance"),
    ("chaos.backups",),
    ("chaos.faults", "chaos.site", "chaos.network", "chaos.network_toxics"),
    ("chaos.trial",),
    ("chaos",),
    ("stores",),
    ("drivers",),
    ("engine", "engine.state"),
    ("report",),
    ("engine.capture",),
    ("engine.experiment",),
    ("targets.compose.description", "targets.announce"),
    ("targets",),
    ("search", "apps", "apps.application"),
    FRONT_DOORS,
    ("cli", "pytest_plugin", "testing", ""),
)
"""The layers of `harness/straybit`, lowest first. Imports point down, or stay in their layer."""
RANKS = {part: rank for rank, parts in enumerate(LAYERS) for part in parts}


def modules_of(package: str) -> dict[str, Path]:
    """Every module of a package by its dotted name."""
    top = ROOT / PACKAGES[package]
    paths = {
        ".".join(path.relative_to(top).with_suffix("").parts): path
        for path in (top / package).rglob("*.py")
    }
    return {name.removesuffix(".__init__"): path for name, path in paths.items()}


def part_of(module: str) -> str:
    """Return the longest entry of `LAYERS` that contains a module."""
    path = module.partition(".")[2]
    return max((part for part in RANKS if f"{path}.".startswith(f"{part}.")), key=len)


def is_other_front_door(module: str, imported: str) -> bool:
    """Whether one front door imports another, or `search` and `apps` share code."""
    parts = {part_of(module), part_of(imported)}
    if {part.partition(".")[0] for part in parts} == {"search", "apps"}:
        return True
    return len(parts) == 2 and parts <= set(FRONT_DOORS)


def upwards(module: str, source: str, modules: Collection[str]) -> set[str]:
    """Imports of `module` from a higher layer, or from nodes where that is not allowed."""
    rank = RANKS[part_of(module)]
    knows_nodes = module.startswith(
        (
            "straybit.search.scenarios",
            "straybit.cli",
            "straybit.search.campaign.reference",
            "straybit.targets.reference",
        )
    )
    found = set()
    for name in imports(source):
        imported = name if name in modules else name.rpartition(".")[0]
        if imported in modules and RANKS[part_of(imported)] > rank:
            found.add(f"{module} {imported}")
        if imported in modules and is_other_front_door(module, imported):
            found.add(f"{module} {imported}")
        if name.startswith("straybit_nodes") and not knows_nodes:
            found.add(f"{module} {imported}")
    return found


def test_the_harness_imports_downwards():
    """The harness imports only lower layers, and only a few of its folders import nodes."""
    modules = modules_of("straybit")
    found = {
        line for name, path in modules.items() for line in upwards(name, path.read_text(), modules)
    }
    assert found == set()


def test_an_import_upwards_is_found():
    """The check finds an engine that imports its target."""
    source = (
        "from straybit.targets.reference.cluster import ReferenceCluster\n"
        "from straybit_nodes.topology import Topology"
    )
    found = upwards("straybit.chaos.trial.trial", source, modules_of("straybit"))
    assert found == {
        "straybit.chaos.trial.trial straybit.targets.reference.cluster",
        "straybit.chaos.trial.trial straybit_nodes.topology",
    }


def test_a_front_door_that_imports_another_is_found():
    """What two features share belongs to a lower layer."""
    source = "from straybit.apps.scan.session import CheckSession"
    found = upwards("straybit.apps.follow.tracer", source, modules_of("straybit"))
    assert found == {"straybit.apps.follow.tracer straybit.apps.scan.session"}


@pytest.mark.parametrize(
    ("module", "imported"),
    [
        ("chaos.checkers.ledger", "chaos.trial.trial"),
        ("chaos.faults.partition", "chaos.cluster"),
        ("chaos.workload.recorder", "chaos.checkers.ledger"),
        ("chaos.cluster", "engine.capture.messages"),
        ("search.checksum_map.report", "apps.application.folder"),
        ("targets.compose.description.description", "targets.compose.containers.services"),
    ],
)
def test_the_rules_hold_inside_the_folders(module, imported):
    """The parts of `chaos` are layers too, and `search` uses nothing of `apps`."""
    assert upwards(f"straybit.{module}", f"import straybit.{imported}", modules_of("straybit"))


COMPOSE = "straybit.targets.compose"
COMPOSE_STACK = (
    ("errors",),
    ("description",),
    ("containers",),
    ("network",),
    ("attach", "fallback"),
    ("disks",),
    ("store_drivers",),
    ("evidence", "callers"),
    ("own_data",),
    ("writes",),
    ("system",),
    ("copying",),
    ("launch", "patching"),
    ("session",),
    ("recording",),
    ("maintenance", "drafting"),
    ("backups",),
    ("target", "cluster"),
)
"""The folders and modules of `targets/compose`, lowest first. Each imports only lower layers."""
COMPOSE_RANKS = {part: rank for rank, parts in enumerate(COMPOSE_STACK) for part in parts}


def is_in(name: str, *packages: str) -> bool:
    """Whether a dotted name is one of these packages, or inside one."""
    return any(f"{name}.".startswith(f"{package}.") for package in packages)


def sources_in(*packages: str) -> dict[str, str]:
    """Return the source of each module in these packages of the harness."""
    modules = modules_of("straybit")
    return {name: path.read_text() for name, path in modules.items() if is_in(name, *packages)}


def compose_part(name: str) -> str:
    """Return the folder or top-level module of `targets/compose` that has a name, or ""."""
    if not name.startswith(f"{COMPOSE}."):
        return ""
    return name.removeprefix(f"{COMPOSE}.").partition(".")[0]


def stack_violations(sources: dict[str, str]) -> set[str]:
    """Describe the modules without a layer, and the imports that do not point down the stack."""
    violations = set()
    for module, source in sources.items():
        part = compose_part(module)
        if part and part not in COMPOSE_RANKS:
            violations.add(f"{module} has no layer in COMPOSE_STACK")
            continue
        # Python runs the package's `__init__` before any layer, so nothing is below it.
        lower_layers = COMPOSE_STACK[: COMPOSE_RANKS.get(part, 0)]
        allowed = {"", part}.union(*lower_layers)
        for name in imports(source):
            if compose_part(name) not in allowed:
                violations.add(f"{module} imports {name}")
    return violations


def test_compose_is_a_stack():
    """Every module has a layer, and imports only from its own folder and from lower layers."""
    assert stack_violations(sources_in(COMPOSE)) == set()


def test_the_stack_is_described_as_it_is():
    """Every part exists, and the package's docstring lists the layers from the top down."""
    sources = sources_in(COMPOSE)
    assert set(COMPOSE_RANKS) <= set(map(compose_part, sources))
    rows = re.findall(r"^    (\w.*?)  ", sources[COMPOSE], re.MULTILINE)
    assert rows == [", ".join(parts) for parts in reversed(COMPOSE_STACK)]


@pytest.mark.parametrize(
    "statement",
    [
        "import {package}.{part}",
        "from {package} import {part}",
        "if TYPE_CHECKING:\n    from {package}.{part}.module import Name",
        "def f():\n    from {package}.{part} import name",
    ],
)
def test_an_import_up_the_stack_is_found(statement):
    """This holds for any two layers, and for two parts of the same layer."""

    def is_refused(importer, imported):
        source = statement.format(package=COMPOSE, part=imported)
        return bool(stack_violations({f"{COMPOSE}.{importer}.planted": source}))

    for lower_layer, upper_layer in combinations(COMPOSE_STACK, 2):
        for lower, upper in product(lower_layer, upper_layer):
            assert is_refused(lower, upper)
            assert not is_refused(upper, lower)
    for layer in COMPOSE_STACK:
        for part, neighbour in permutations(layer, 2):
            assert is_refused(part, neighbour)


def test_a_re_export_from_compose_is_found():
    """It would let a low layer reach a high one through the package."""
    assert stack_violations({COMPOSE: f"from {COMPOSE}.target import Compose"})


@pytest.mark.parametrize("name", ["helpers", "helpers.text", "network_helpers"])
def test_a_module_without_a_layer_is_found(name):
    """A new module or folder needs a layer even if it imports nothing."""
    module = f"{COMPOSE}.{name}"
    assert stack_violations({module: ""}) == {f"{module} has no layer in COMPOSE_STACK"}


def test_the_harness_has_no_relative_imports():
    """The checks in this file only understand absolute ones."""
    relative = re.compile(r"^\s*from \.[\w.]* import ", re.MULTILINE)
    sources = sources_in("straybit")
    assert [module for module, source in sources.items() if relative.search(source)] == []


CONTAINER_PACKAGES = ("straybit.targets", "straybit.backends.containers", "docker")


def imports_from(packages: Collection[str], sources: dict[str, str]) -> set[str]:
    """Describe each import of something in one of these packages."""
    return {
        f"{module} imports {name}"
        for module, source in sources.items()
        for name in imports(source)
        if is_in(name, *packages)
    }


def store_folders() -> list[str]:
    """Return the package of each built-in store."""
    facts = (ROOT / "harness/straybit/stores").glob("*/facts.toml")
    return [f"straybit.stores.{path.parent.name}" for path in facts]


def test_stores_know_nothing_of_containers():
    """To a driver, a node is an address, a login and a way to run a command."""
    sources = sources_in("straybit.stores")
    assert "straybit.stores.redis.driver" in sources
    assert imports_from(CONTAINER_PACKAGES, sources) == set()


@pytest.mark.parametrize(
    "source",
    [
        "import docker",
        "from docker.errors import APIError",
        "from straybit.backends import containers",
        "from straybit.targets.compose.description.description import Description",
    ],
)
def test_a_store_that_imports_containers_is_found(source):
    """The layers alone would allow Docker and the backends."""
    assert imports_from(CONTAINER_PACKAGES, {"planted": source})


def test_chaos_and_targets_import_no_single_store():
    """They use the catalog, so a store from another package can do all that ours can."""
    sources = sources_in("straybit.chaos", "straybit.targets")
    assert imports_from(store_folders(), sources) == set()


@pytest.mark.parametrize(
    "source",
    ["from straybit.stores import redis", "from straybit.stores.etcd.driver import DRIVER"],
)
def test_an_import_of_a_single_store_is_found(source):
    """Both the folder and its modules count."""
    assert imports_from(store_folders(), {"planted": source})


def test_importing_the_package_loads_nothing_of_the_core():
    """Every pytest run of every user imports it."""
    script = "import sys, straybit; print(*sorted(m for m in sys.modules if 'straybit.' in m))"
    loaded = subprocess.check_output([sys.executable, "-c", script], text=True).split()
    assert loaded == ["straybit.exports"]


def test_a_stray_import_is_found():
    """The check finds an import against the design, even inside a function."""
    assert strays("straybit_faults", "def f():\n    from straybit_nodes import topology") == {
        "straybit_nodes.topology"
    }
    assert strays("straybit_nodes", "from straybit_faults.flip import Flip") == {
        "straybit_faults.flip.Flip"
    }
    assert strays("straybit_nodes", "from straybit_faults.wire import Field") == set()


def test_nodes_ask_their_machine_for_time_and_random_numbers():
    """Only `machine.py` imports `time` and `secrets`, so that the simulator can replace them."""
    nodes = ROOT / "nodes" / "straybit_nodes"
    own = {nodes / "machine.py", nodes / "__main__.py"}
    found = {
        path.name: imports(path.read_text()) & {"time", "secrets"}
        for path in {*nodes.rglob("*.py")} - own
    }
    assert {path: names for path, names in found.items() if names} == {}, (
        "use straybit_nodes.machine instead"
    )


def circular(modules: dict[str, Path]) -> list[str]:
    """Return modules that import each other in a circle, the first one also last.

    None if there is no circle.
    An import counts wherever it stands, and so do those for types only.
    """
    graph = {
        name: {
            one if one in modules else one.rpartition(".")[0] for one in imports(path.read_text())
        }
        & modules.keys() - {name}
        for name, path in modules.items()
    }
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return error.args[1]
    return []


@pytest.mark.parametrize("package", PACKAGES)
def test_no_modules_import_each_other_in_a_circle(package):
    """There are no import cycles, so a module's imports can be read before the module."""
    assert circular(modules_of(package)) == []


def test_a_circle_is_found(tmp_path):
    """The check finds a cycle through an import for types only."""
    (tmp_path / "one.py").write_text("if TYPE_CHECKING:\n    from two import Two")
    (tmp_path / "two.py").write_text("import one")
    assert len(circular({name: tmp_path / f"{name}.py" for name in ("one", "two")})) == 3


@pytest.mark.slow
def test_commands_start_without_pytest():
    """Importing it would add a fifth to the time that a command takes to start."""
    script = (
        "import sys, straybit.cli.check, straybit.cli.follow, straybit.cli.replay; "
        "print('pytest' in sys.modules)"
    )
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "False\n"


@pytest.mark.slow
def test_a_command_is_checked_without_the_reference_cluster_and_docker():
    """Importing them would slow down the start of `straybit check COMMAND`."""
    script = (
        "import sys, straybit.cli.check; "
        "print({'docker', 'straybit.targets.reference.cluster'} & {*sys.modules})"
    )
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "set()\n"


NOT_FOR_COMPOSE = (
    "straybit.apps",
    "straybit.search",
    "straybit.targets.reference",
    "straybit_nodes",
)
DECLARES_OPTIONS = "straybit.apps.scan.pytest.options"
ON_COMPOSE = """
import importlib, sys, pytest
for name in sys.argv[1:]:
    importlib.import_module(name)
pytest.main(["-q", "--straybit-target=compose.yaml"])
print(*sys.modules, file=sys.stderr)
"""


def loaded_by_a_run(folder: Path, modules: Collection[str]) -> set[str]:
    """Import these, run a test on a compose file, and return what that has loaded needlessly.

    The run gets as far as asking for an engine. `modules` stand for the rest of it.
    """
    (folder / "compose.yaml").write_text("services: {db: {image: redis}}")
    (folder / "test_it.py").write_text("from straybit import Kill\ndef test_it(cluster): pass")
    run = subprocess.run(
        [sys.executable, "-c", ON_COMPOSE, *modules],
        cwd=folder,
        env={"DOCKER_HOST": f"unix://{folder}/none.sock"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert "straybit_target: " in run.stdout
    loaded = {name for name in run.stderr.split() if is_in(name, *NOT_FOR_COMPOSE)}
    return {name for name in loaded if not is_in(DECLARES_OPTIONS, name)}


@pytest.mark.slow
def test_a_run_on_a_compose_file_imports_no_feature_and_not_the_model(tmp_path):
    """That includes `init`, and every module that a test may need later."""
    parts = ("chaos", "stores", "report", "pytest_plugin", "targets.compose", "cli.init")
    modules = set(sources_in(*(f"straybit.{part}" for part in parts)))
    assert loaded_by_a_run(tmp_path, modules - {"straybit.pytest_plugin.model"}) == set()


@pytest.mark.slow
def test_a_run_that_imports_the_model_is_found(tmp_path):
    """The one module that the test above leaves out does."""
    loaded = loaded_by_a_run(tmp_path, ["straybit.pytest_plugin.model"])
    assert "straybit.targets.reference.cluster" in loaded


def test_the_table_of_exports_names_where_each_class_is_defined():
    """A storm relies on that for the imports of the test that it prints."""
    assert sorted(MODULE_OF) == sorted(straybit.__all__)
    for name, module in MODULE_OF.items():
        assert getattr(getattr(straybit, name), "__module__", module) == module


def questions_for_classes(classes: Collection[str], source: str) -> set[str]:
    """Return the calls that ask whether something is one of these classes, or suits it."""
    names = "|".join(classes)
    question = rf"\bis(?:instance|subclass)\([^:]*?\b(?:{names})\b|\b(?:{names})\.suits"
    return set(re.findall(question, source))


def test_nothing_asks_for_a_particular_workload_or_kind_of_driver():
    """Callers ask for a capability, so a new workload needs no change in them."""
    classes = [workload.__name__ for workload in WORKLOADS] + ["BrokerDriver", "KeyDriver"]
    assert questions_for_classes(classes, "if not isinstance(workload, WriteOnce): pass")
    assert questions_for_classes(classes, "filter(Messages.suits, stores)")
    for module, source in sources_in("straybit.chaos", "straybit.targets").items():
        assert questions_for_classes(classes, source) == set(), module
