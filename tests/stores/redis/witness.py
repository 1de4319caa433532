"""Reads a node of Redis or Valkey with its own client."""


def reader(*client):
    """Return a function that reads a node with this command."""

    def read(node):
        values = {}
        for name in node.run(*client, "keys", "straybit_*:{*}").decode().split():
            commands = f"readonly\nhgetall {name}"  # a replica in a cluster needs the first
            script = 'echo "$0" | "$@" | grep -v -e ^OK -e ^ERR -e "^$"'
            lines = node.run("sh", "-c", script, commands, *client).splitlines()
            values |= zip(map(bytes.decode, lines[::2]), lines[1::2], strict=True)
        return values

    return read
