"""The logins in the settings of a store's clients."""

import pytest

from straybit.engine.state.readers.logins import StoreLogin, logins_for
from straybit.stores.references import LoginSource

FILES = {"/password": "p@ss\n", "/url": "mysql://ann:p%40ss@db/shop\n"}


def logins(environment):
    return list(logins_for({"db"}, LoginSource(environment, read_file=FILES.__getitem__)))


@pytest.mark.parametrize(
    "environment",
    [
        {"DATABASE_URL": "postgresql+psycopg://ann:p%40ss@db:5432/shop?sslmode=disable"},
        {"DATABASE_URL_FILE": "/url"},
        {"DSN": "ann:p@ss@tcp(db:3306)/shop"},
        {"DSN": "host=db user=ann password='p@ss' dbname=shop"},
        {"Store": "Server=db;User Id=ann;Password=p@ss;Database=shop"},
        {"A_URL": "jdbc:mysql://db/shop", "A_USERNAME": "ann", "A_PASSWORD": "p@ss"},
        {"PGHOST": "db", "PGUSER": "ann", "PGPASSWORD": "p@ss", "PGDATABASE": "shop"},
        {"A_HOST": "db:3306", "A_USER": "ann", "A_PASSWORD_FILE": "/password", "A_NAME": "shop"},
    ],
)
def test_a_login_is_in_the_address_or_beside_it(environment):
    """URLs, connection strings and groups of variables give the same login."""
    assert logins(environment) == [StoreLogin("ann", "p@ss", "shop")]


def test_the_passwords_of_other_servers_are_left_alone():
    """A store is never sent a password that belongs to another host, and no other file is read."""
    others = {"MAIL_HOST": "mail", "MAIL_PASSWORD_FILE": "/mail", "B_URL": "redis://:secret@cache"}
    assert logins({"DB_HOST": "db", "PASSWORD": "secret", **others}) == [StoreLogin()]
