"""What a real PostgreSQL tells a survey."""

import pytest
import servers

from straybit.chaos.history.survey import Dataset
from straybit.targets.compose.evidence.driven_survey import describe_gaps

pytestmark = pytest.mark.fetched


def test_it_sees_the_applications_database(driven):
    """The weakest table comes first. A user who may not connect there is told so."""
    admin = driven(servers.postgres(), kind="postgres", user="tester")
    address = admin.node.address()
    admin.probe.ask("CREATE DATABASE shop")
    admin.probe.ask("ALTER DATABASE shop SET synchronous_commit = off; CREATE USER guest")
    admin.probe.ask("REVOKE CONNECT ON DATABASE shop FROM public")
    shop = driven(address, kind="postgres", user="tester", database="shop")
    shop.probe.ask(
        "CREATE TABLE orders (); CREATE UNLOGGED TABLE visits (); CREATE TEMP TABLE t ()"
    )
    shop.probe.add("own", b"value")

    settings = {"synchronous_commit": "off"}
    assert admin.survey().datasets == (
        Dataset(
            "table",
            "shop.public.visits",
            "is unlogged",
            settings=settings,
            path=("shop", "public", "visits"),
        ),
        Dataset(
            "table", "shop.public.orders", settings=settings, path=("shop", "public", "orders")
        ),
    )
    assert shop.survey().nodes["a"].settings.items() >= settings.items()

    limited = driven(address, kind="postgres", user="guest").survey()
    assert "fsync" in limited.nodes["a"].settings
    assert "were not opened, such as shop" in "".join(describe_gaps(limited))
