"""An error in a description names its line, and quotes no password."""

import json

import pytest

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.stores.catalog import driver_for
from straybit.targets.compose.description.description import (
    FILES_KEY,
    Description,
    S3Settings,
    description_in,
)

TEXTS = ["redis://:aq7x@db", "root:aq7x", "client -p aq7x", "password=aq7x"]
SHAPES = [
    *TEXTS,
    *([text] for text in TEXTS),
    *({text: value} for text in TEXTS for value in (None, 1, "x", [], ["db"], {"kind": "etcd"})),
    *({"db": value} for text in TEXTS for value in (text, [text], {text: 1}, {"aq7x": None})),
]


@pytest.fixture(autouse=True)
def forget_secrets():
    yield
    gate.forget()


def error_of(description, *files):
    """Return the message, or an empty string. No secret is known from an earlier call."""
    gate.forget()
    model = {"services": {"db": {"image": "redis"}}, "x-straybit": description, FILES_KEY: files}
    try:
        description_in(model, Description())
    except TargetError as error:
        return str(error)
    return ""


def require_no_password(descriptions):
    errors = list(filter(None, map(error_of, descriptions)))
    assert errors
    assert [error for error in errors if "q7x" in error] == []


@pytest.mark.parametrize("key", Description.__struct_fields__)
def test_no_shape_of_a_key_shows_a_password(key):
    """Any other exception would also have a traceback with the description."""
    require_no_password({key: shape} for shape in SHAPES)


@pytest.mark.parametrize("kind", ["etcd", "kafka", "mongodb"])
def test_no_shape_of_a_setting_shows_a_password(kind):
    """A password may be pasted into any of them."""
    keys = driver_for(kind).settings_type.__struct_fields__
    shapes = [*SHAPES[:9], SHAPES[-1]]
    require_no_password(
        {"stores": {"db": {"kind": kind, key: shape}}} for key in keys for shape in shapes
    )


def test_keys_and_logins_are_masked_from_then_on():
    """A server may repeat them, and a traceback may show the settings."""
    store = {"kind": "etcd", "user": "root:plum-tree"}
    assert not error_of({"stores": {"db": store}, "s3": {"db": {"secret_key": "pear-tree"}}})
    assert gate.mask("root, plum-tree, pear-tree") == "root, ***, ***"
    assert "pear" not in repr(S3Settings(secret_key="pear-tree"))


def test_the_line_is_where_the_value_is_written(tmp_path, monkeypatch):
    """That may be an anchor, and a later file overrides an earlier one."""
    monkeypatch.chdir(tmp_path)
    description = {"stores": {"db": {"kind": "nats", "storage": "disk"}}}
    (tmp_path / "a.yaml").write_text(json.dumps({"x-straybit": description}))
    (tmp_path / "b.yaml").write_text(
        "x-shared: &shared\n  storage: disk\nx-straybit:\n  stores:\n    db: {<<: *shared}"
    )
    (tmp_path / "invalid.yaml").write_text("{")
    assert error_of(description, "a.yaml", "b.yaml", "invalid.yaml") == (
        "stores.db.storage must be file, memory or auto. See line 2 of b.yaml."
    )
