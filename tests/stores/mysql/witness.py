"""Reads a MariaDB server with its own client."""

from .._live.witness import pairs_in


def read(node):
    def ask(query):
        return node.run("mariadb", "--skip-column-names", "--execute", query)

    (name,) = ask("show databases like 'straybit%'").decode().split()
    return pairs_in(ask(f"select name, value from {name}.{name}"), b"\t")
