"""Open the readers of stores, and abbreviate what they return."""

from contextlib import closing, nullcontext

from straybit.engine.state.readers.access import StoreAccess
from straybit.stores.references import LoginSource


def reading(reader_class, address, *logins, environment=None, **settings):
    """Return a reader for a `with` block. With `environment`, the server has its own container."""
    if environment is not None:
        secrets = {"/run/secrets/password": "only for this test\n"}
        container = LoginSource(environment, read_file=secrets.__getitem__)
        settings |= {"settings": container, "is_shared": False}
    access = StoreAccess(name="db", reach=lambda: nullcontext(address), logins=logins, **settings)
    return closing(reader_class(access))


def changed(reader):
    """Return the table, key, old cells and new cells of each change, by table and key."""
    changes = [(row.table, row.key, row.before, row.after) for row in reader.changes()]
    return sorted(changes, key=lambda change: change[:2])
