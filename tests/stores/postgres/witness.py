"""Reads a PostgreSQL server with psql."""

from .._live.witness import pairs_in

_TABLES = "select tablename from pg_tables where tablename ~ '^straybit_[0-9a-f]+$'"


def reader(user):
    """Return a function that reads a node as this user, in the database of their name."""

    def read(node):
        def ask(query):
            return node.run("psql", "-AtU", user, "-c", query)

        (table,) = ask(_TABLES).decode().split()
        return pairs_in(ask(f"select name, encode(value, 'escape') from {table}"), b"|")

    return read
