"""Reads a server of MySQL or MariaDB with its own client.

It logs in as root@localhost, so it leaves no cached login for the account that straybit uses.
"""

from drafting import PASSWORD

from .._live.witness import pairs_in


def reader(client):
    """Return a function that reads a node with this program."""

    def read(node):
        def ask(query):
            return node.run(client, f"-p{PASSWORD}", "--skip-column-names", "--execute", query)

        (name,) = ask("show databases like 'straybit%'").decode().split()
        return pairs_in(ask(f"select name, value from {name}.{name}"), b"\t")

    return read
