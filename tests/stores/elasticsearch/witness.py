"""Reads the copy of a node of Elasticsearch or OpenSearch with curl.

straybit reads documents by their ids. This searches for them instead.
"""

import json

_PAGE = 10_000


def reader(*login):
    """Return a function that reads a node with these options of curl."""

    def read(node):
        def ask(path, *options):
            curl = ["curl", "--silent", "--show-error", "--fail-with-body", *login, *options]
            return json.loads(node.run(*curl, f"http://127.0.0.1:9200/{path}"))

        ask("straybit_*/_refresh?expand_wildcards=all")
        options = f"expand_wildcards=all&preference=_only_local&scroll=1m&size={_PAGE}"
        page = ask(f"straybit_*/_search?{options}")
        values = {}
        while hits := page["hits"]["hits"]:
            values |= {hit["_id"]: hit["_source"]["value"].encode("latin-1") for hit in hits}
            following = {"scroll": "1m", "scroll_id": page["_scroll_id"]}
            page = ask("_search/scroll", "--json", json.dumps(following))
        return values

    return read
