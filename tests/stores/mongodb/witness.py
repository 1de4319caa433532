"""Reads a member of a replica set with the shell of MongoDB."""

from base64 import b64decode

from .._live.witness import pairs_in

_PRINT_ALL = """
db.getMongo().setReadPref("nearest");
for (const name of db.getCollectionNames())
    db[name].find().forEach(found => print(found._id, found.value.toString("base64")));
"""


def read(node):
    output = node.run("mongosh", "--quiet", "straybit", "--eval", _PRINT_ALL)
    return {key: b64decode(value) for key, value in pairs_in(output, b" ").items()}
