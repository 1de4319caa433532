"""Whether a description runs on a copy."""

import pytest

from straybit.targets.compose.description.copy_key import asks_for_copy
from straybit.targets.compose.description.description import Description, description_in

SERVICES = "services: {db: {image: redis}}\n"
FOR = "x-straybit-for: compose.yaml\n"
IN_PLACE = "x-straybit: {copy: false}\n"


def described(keys, **overrides):
    return description_in({"services": {"db": {}}, "x-straybit": keys}, Description(**overrides))


def test_only_a_description_or_an_option_turns_the_copy_off():
    """Silence means the copy."""
    assert described({}).copy
    assert not described({"copy": False}).copy
    assert not described({}, copy=False).copy


def test_the_permissions_of_stored_descriptions_do_nothing():
    """They are read, and neither turns the copy off."""
    permissions = {"may_restore": ["db"], "copy_mounts": {"db": ["/data"]}}
    assert described(permissions) == described({})


@pytest.mark.parametrize(
    ("files", "is_certain"),
    [
        ({"compose.yaml": SERVICES}, True),
        ({"compose.yaml": SERVICES + "x-straybit: {copy: True}"}, True),
        ({"straybit.yaml": FOR + "x-straybit: {healthy: {}}", "compose.yaml": SERVICES}, True),
        ({"compose.yaml": SERVICES + IN_PLACE}, False),
        ({"compose.yaml": SERVICES + "x-straybit: {copy: '${COPY}'}"}, False),
        ({"compose.yaml": "x-base: &base {copy: false}\nx-straybit: {<<: *base}"}, False),
        ({"straybit.yaml": FOR, "compose.yaml": SERVICES + IN_PLACE}, False),
        ({"compose.yaml": SERVICES, "compose.override.yaml": IN_PLACE}, False),
        ({"straybit.yaml": FOR}, False),
    ],
)
def test_workers_start_only_if_no_file_can_turn_the_copy_off(tmp_path, files, is_certain):
    """In place, they would share one application."""
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert asks_for_copy(tmp_path / next(iter(files))) == is_certain
