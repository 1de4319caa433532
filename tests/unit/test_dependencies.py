"""The dependencies in pyproject.toml match what the code imports."""

import re
import sys
import tomllib
from importlib.metadata import packages_distributions

from .test_arrows import PACKAGES, ROOT, imports, modules_of

REQUIREMENTS = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
NOT_REQUIRED = {
    "_typeshed": "imported for types only",
    "mypy_boto3_s3": "imported for types only",
    "distributed": "part of the extra `dask`",
}
NOT_IMPORTED = {"pluggy": "used through pytest, which accepts versions that are too old"}


def imported_packages():
    """Return the top-level names of all third-party imports, including those inside functions."""
    paths = [path for package in PACKAGES for path in modules_of(package).values()]
    names = {name.partition(".")[0] for path in paths for name in imports(path.read_text())}
    return names - {*PACKAGES, *sys.stdlib_module_names}


def test_the_declared_dependencies_are_the_imported_ones():
    """Every imported package is declared, even if another one brings it along,
    and nothing else is.
    """
    providers = packages_distributions()
    required = imported_packages() - NOT_REQUIRED.keys()
    imported = {re.sub("[_.]", "-", providers[name][0].lower()) for name in required}
    declared = {requirement.partition(">=")[0] for requirement in REQUIREMENTS}
    assert imported == declared - NOT_IMPORTED.keys()


def test_every_dependency_has_a_minimum():
    """Each requirement has the form from which `make test-lowest` reads its lowest version."""
    malformed = [
        text for text in REQUIREMENTS if not re.fullmatch(r"[a-z0-9-]+>=[0-9.]+,<[0-9.]+", text)
    ]
    assert malformed == []
