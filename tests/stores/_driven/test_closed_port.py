"""A driver tells a server that does not answer from one that answers with an error."""

from contextlib import ExitStack

import pytest
import servers

from straybit.targets.stores.catalog import KINDS, usual_kind

from .fixtures import Driven
from .steps import explain


@pytest.mark.parametrize("kind", sorted(set(map(usual_kind, KINDS))))
def test_a_closed_port_is_no_answer(kind):
    """That holds for every driver."""
    with ExitStack() as cleanup:
        store = Driven(cleanup, ("127.0.0.1", servers.free_port()), kind=kind)
        assert explain(store.probe).startswith("a does not answer on port")
