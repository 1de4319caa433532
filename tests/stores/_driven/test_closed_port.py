"""A driver tells a server that does not answer from one that answers with an error."""

from contextlib import ExitStack

import pytest
import servers

from straybit.stores.catalog import known_stores

from .fixtures import Driven
from .steps import explain


@pytest.mark.parametrize("kind", [store.kind for store in known_stores() if store.kind])
def test_a_closed_port_is_no_answer(kind):
    """That holds for every driver."""
    with ExitStack() as cleanup:
        store = Driven(cleanup, ("127.0.0.1", servers.free_port()), kind=kind)
        assert explain(store.probe).startswith("a does not answer on port")
