"""The walk over the pages of a server on loopback, and the check of a proxy's page."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from straybit.backends.containers.details import Config
from straybit.targets.compose.callers.check import ServiceCheck
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.description.callers import CallerSettings, Page
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.drafting.page_search import MAX_LINKED_PAGES, PageSearch

NO_ROUTE = 404, {"Content-Type": "text/plain; charset=utf-8"}, "404 page not found"
SHOP = Page(80, "/", "shop.test")


def as_json(document, status=200):
    return status, {"Content-Type": "application/json"}, json.dumps(document)


def as_html(text):
    return 200, {"Content-Type": "text/html"}, text


NOT_FOUND = as_json({"detail": "Not Found"}, 404)


class Front:
    """Stands for the services. `answer` gets a host and a path, and `web` has the route `rule`."""

    def __init__(self, address):
        self.answer = lambda host, path: NO_ROUTE
        self.asked = []
        self.labels = {}
        front = {"image": "traefik", "ports": [{"target": 80}]}
        model = {"services": {"front": front, "web": {"labels": self.labels}}}
        self.application = SimpleNamespace(model=model)
        self.routes = SimpleNamespace(current=lambda *_: address)
        self.names = ["front", "web"]
        self.details = {"front": SimpleNamespace(config=Config())}
        self.copy = None

    def route(self, rule):
        self.labels["traefik.http.routers.web.rule"] = rule

    def serve(self, pages):
        self.answer = lambda _, path: pages.get(path, NOT_FOUND)

    def walk(self, front=None, **options):
        front = front or Page(80)
        search = PageSearch(PageClient(self), "front", front=front, ports=[80], **options)
        return [visit.page.path for visit in search.walk() if visit.is_success]

    def check(self, page):
        callers = {"front": CallerSettings(get=str(page)), "web": CallerSettings()}
        self.description = Description(callers=callers)
        return ServiceCheck("front", self, traffic=None, pages=PageClient(self))


@pytest.fixture
def front():
    class Handler(BaseHTTPRequestHandler):
        def handle(self):
            if self.rfile.peek(1).startswith(b"GET"):  # and no handshake of TLS
                super().handle()

        def do_GET(self):
            front.asked.append(self.path)
            status, headers, body = front.answer(self.headers["Host"], self.path)
            self.send_response_only(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body.encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        front = Front(server.server_address)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield front
        server.shutdown()


def test_the_application_is_asked_before_any_guess(front):
    """Its OpenAPI file is beside its health check. A login or an action keeps a page unasked."""
    paths = {
        "/v7/items": {"get": {}},
        "/v7/me": {"get": {"security": [{"token": []}]}},
        "/v7/reset": {"get": {}},
    }
    pages = dict.fromkeys([*paths, "/v7/utils/alive", "/news", "/server/health"], as_json({}))
    pages["/"] = as_json({"news": "http://localhost/news", "other": "http://other.test/x"})
    pages["/v7/openapi.json"] = as_json({"openapi": "3.1.0", "paths": paths})
    front.serve(pages)
    found = front.walk(hints=["/v7/utils/alive"])
    assert found == ["/", "/v7/utils/alive", "/news", "/v7/items", "/server/health"]
    assert {"/v7/me", "/v7/reset", "/x"}.isdisjoint(front.asked)


def test_the_docs_of_an_api_name_its_file(front):
    """No guess would find that one."""
    specification = as_json({"openapi": "3.1.0", "paths": {"/items": {"get": {}}}})
    docs = as_html("<script>SwaggerUIBundle({url: '/odd/place.json'})</script>")
    front.serve({"/docs": docs, "/odd/place.json": specification, "/items": as_json([])})
    assert front.walk() == ["/items"]


def test_links_end_at_a_limit(front):
    """Pages that differ only in an id count as one."""
    front.answer = lambda _, path: as_json([f"{path}a", *(f"/item/{id}" for id in range(50))])
    linked = [path for path in front.walk() if path.startswith(("/aa", "/item/"))]
    assert [path for path in linked if "item" in path and "a" not in path] == ["/item/0"]
    assert 5 < len(linked) <= MAX_LINKED_PAGES


def test_in_place_no_link_is_followed(front):
    """Each GET goes through the guard."""
    guarded = []
    front.serve({"/": as_json(["/news"]), "/alive": as_json({}), "/news": as_json({})})
    found = front.walk(hints=["/alive"], guard=lambda page, _: guarded.append(page.path))
    assert found == ["/alive", "/"]
    assert guarded == front.asked


@pytest.mark.parametrize(
    "answer",
    [
        lambda host, path: NO_ROUTE,
        lambda host, path: (200, {}, ""),
        lambda host, path: (502, {}, "") if host == "shop.test" else NO_ROUTE,
        lambda host, path: (
            (301, {"Location": f"https://{host}{path}"}, "") if host == "shop.test" else NO_ROUTE
        ),
    ],
    ids=["no route", "an empty page for any host", "no service", "a redirection to HTTPS"],
)
def test_what_a_proxy_answers_by_itself_is_no_page(front, answer):
    """The walk yields nothing, not even a refusal."""
    front.route("Host(`shop.test`)")
    front.answer = answer
    assert not list(PageSearch(PageClient(front), "front", front=SHOP, ports=[80]).walk())


def test_the_dashboard_is_not_behind_a_route_for_everything(front):
    """No other host or path could show that."""
    front.route("PathPrefix(`/`)")
    pages = {"/": as_html("<title>Traefik</title>")}
    front.serve(pages)
    assert front.walk() == ["/"]
    pages["/api/version"] = as_json({"Version": "3.7.1", "Codename": "langres"})
    assert not front.walk()


def test_a_walk_stays_below_the_prefix_of_its_route(front):
    """The page that another service shows for every path does not count."""
    front.route("PathPrefix(`/api`)")
    pages = {"/api/alive": as_json(["/elsewhere"])}
    front.answer = lambda _, path: pages.get(path, as_html("<title>Shop</title>"))
    assert front.walk(Page(80, "/api"), hints=["/alive"]) == ["/api/alive"]
    assert "/elsewhere" not in front.asked


def test_the_404_of_a_proxy_is_not_that_of_the_application(front):
    """It fails the check before a baseline is taken, and afterwards."""
    front.route("Host(`shop.test`)")
    check = front.check(SHOP)
    assert "as if it had no route for shop.test:80/" in str(check.find_failures()[0])

    front.answer = lambda host, _: NOT_FOUND if host == "shop.test" else NO_ROUTE
    assert not check.find_failures()
    check.learn_pages()
    front.answer = lambda *_: NO_ROUTE
    assert "the type text/plain instead of the type application/json" in str(
        check.find_failures()[0]
    )


def test_a_route_without_a_telling_page_is_named(front):
    """The redirection would go on without the service."""
    front.route("Host(`shop.test`)")
    front.answer = lambda host, path: (301, {"Location": f"https://{host}{path}"}, "")
    check = front.check(SHOP)
    check.learn_pages()
    assert "no page of its `get` shows that it reaches web" in "".join(check.gaps)
