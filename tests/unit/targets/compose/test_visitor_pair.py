"""What the visitor's commands say about a write that no read shows."""

from types import SimpleNamespace

import pytest

from straybit.chaos.workload.values import make_key, value_of
from straybit.targets.compose.system.visitor_commands import CommandClient


@pytest.mark.parametrize(("show", "is_named"), [(str.title, True), (lambda _: "[]", False)])
def test_an_id_in_another_case_is_named(show, is_named):
    """MediaWiki does that to a title, and the user sees the id in the output."""
    id = value_of(make_key(1, 0)).decode()
    client = CommandClient(
        SimpleNamespace(commands={"read": "list"}, run=lambda *_, **__: show(id))
    )
    client.read(id, client.write(id))
    assert ("in another case" in " ".join(client.quote_outputs())) == is_named
