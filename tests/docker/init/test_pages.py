"""`init` finds its way through a proxy, to a page that reaches the store."""

import pytest
from drafted_suite import expect_verdicts
from ruamel.yaml import YAML
from small_applications import HELLO, POLICY, REDIS, python
from traefik_shop import traefik

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

API = """
import http.server, json, redis
db = redis.Redis("db")
paths = {"/v7/flush": {"get": {}}, "/v7/stock": {"get": {}}}
pages = {
    "/v7/utils/alive": lambda: True,
    "/v7/openapi.json": lambda: {"openapi": "3.1.0", "paths": paths},
    "/v7/flush": db.flushall,
    "/v7/stock": lambda: db.llen("stock"),
}
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(pages.get(self.path, dict)())
        self.send_response(200 if self.path in pages else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(body.encode())
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
ASK = "import urllib.request as u; u.urlopen('http://localhost:8000/v7/utils/alive')"
API_LABELS = [
    "traefik.enable=true",
    "traefik.http.middlewares.secure.redirectscheme.scheme=https",
    "traefik.http.routers.plain.rule=Host(`api.test`)",
    "traefik.http.routers.plain.entrypoints=http",
    "traefik.http.routers.plain.middlewares=secure",
    "traefik.http.routers.secure.rule=Host(`api.test`)",
    "traefik.http.routers.secure.entrypoints=https",
    "traefik.http.routers.secure.tls=true",
    "traefik.http.services.api.loadbalancer.server.port=8000",
]


def test_init_asks_through_traefik_over_https(project):
    """The blog has no route, since it is not enabled. This Traefik misses each new address."""
    options = [
        "--entrypoints.https.address=:443",
        "--providers.docker.exposedbydefault=false",
        "--providers.docker.watch=false",
    ]
    healthcheck = {"test": ["CMD", "python", "-c", ASK], "interval": "2s", "retries": 60}
    services = {
        "proxy": traefik(
            *options,
            ports=["127.0.0.1::80", "127.0.0.1::443"],
            depends_on={"api": {"condition": "service_healthy"}},
        ),
        "api": python(API, labels=API_LABELS, healthcheck=healthcheck, depends_on=["db"], **POLICY),
        "blog": python(HELLO, labels=["traefik.http.routers.blog.rule=Host(`blog.test`)"]),
        "db": REDIS,
    }
    project.write(services, volumes={"data": {}})

    output = project.init()

    callers = YAML(typ="safe").load(project.description)["x-straybit"]["callers"]
    assert callers["proxy"]["get"] == ["api.test:443/v7/utils/alive", "api.test:443/v7/stock"]
    assert callers["api"]["requests"] == {"db": ["read"]}
    assert "blog is not tested through proxy" in output
    result = expect_verdicts(project, {"test_an_update_breaks_no_caller_in_api": "failed"})
    assert "GET /v7/utils/alive" in result
    assert "no page of its `get` shows that it reaches blog" in result
