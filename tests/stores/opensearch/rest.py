"""Requests to OpenSearch and Elasticsearch, with the curl of their containers."""

import json
import shlex

from drafting import PASSWORD

CURL = {
    "opensearch": "curl --silent http://localhost:9200",
    "opensearch-alone": f"curl --insecure --user admin:{PASSWORD} https://localhost:9200",
    "elasticsearch-alone": f"curl --user elastic:{PASSWORD} http://localhost:9200",
}
PATIENTLY = "--silent --fail-with-body --retry 200 --retry-delay 1 --retry-all-errors"


def put(project, store, path, body, node="search"):
    curl = f"{CURL[store]}/{path} {PATIENTLY} -X PUT --json {shlex.quote(json.dumps(body))}"
    project.run(f"docker compose exec -T {node} {curl}")
