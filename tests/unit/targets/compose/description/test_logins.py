"""Warnings about logins. Each value is what a real compose makes of its spelling."""

import pytest

from straybit.targets.compose.description.logins import find_changed_logins
from straybit.targets.compose.description.source import Source


@pytest.fixture
def warnings_for(tmp_path):
    def _warnings_for(settings, value, section="stores", key="password"):
        file = tmp_path / "straybit.yaml"
        file.write_text(f"x-straybit:\n  {section}:\n    db:\n      {settings}\n")
        model = {"x-straybit": {section: {"db": {key: value}}}}
        return list(find_changed_logins(model, Source([file])))

    return _warnings_for


@pytest.mark.parametrize(
    ("settings", "value", "cause"),
    [
        ("password: 012345", 5349, "takes it for a number"),
        ("password: !plum", "", "begins with a sign"),
        ("password: &plum", None, "begins with a sign"),
        ("password: #plum", None, "ends at a #"),
        ("password: pear #plum", "pear", "ends at a #"),
        ("{password: pear,plum}", "pear", "ends at a comma"),
        ("password: 'pear$plum'", "pear", "a variable without a value"),
        ("password: pear$HOME", "pear/home", "a variable, and replaces that"),
    ],
)
def test_a_changed_password_gets_its_line_and_cause(settings, value, cause, warnings_for):
    """The warning does not quote it."""
    (warning,) = warnings_for(settings, value)
    assert warning.startswith("stores.db.password in line 4 of ")
    assert cause in warning
    assert not {"012345", "5349", "pear", "plum"} & set(warning.replace("$", " ").split())


@pytest.mark.parametrize(
    ("settings", "value"),
    [
        ("password: 12345", 12345),
        ("password: '012345'  #old", "012345"),
        ("password: !!str 012345", "012345"),
        ("password: &login plum  # as in the application", "plum"),
        ("password:", None),
        ("{password: plum,kind: redis}", "plum"),
        ("password: ${LOGIN}", "plum"),
        ("password: $$LOGIN", "$$LOGIN"),
    ],
)
def test_a_password_that_arrives_as_meant_gets_no_warning(settings, value, warnings_for):
    """These are the usual ways to write one."""
    assert warnings_for(settings, value) == []


def test_a_key_of_s3_needs_only_two_dollar_signs(warnings_for):
    """Without `keys_from`, straybit looks for no reference in it."""
    (warning,) = warnings_for("secret_key: a$b", "a", "s3", "secret_key")
    assert warning.endswith("write $$.")
