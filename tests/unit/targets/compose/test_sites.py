"""The routes of a reverse proxy, from the labels of the services behind it."""

import pytest

from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.description.sites import Site, find_sites, site_of

PUBLISHED = {"ports": [{"target": 80}]}
RULE = "traefik.http.routers.web.rule"


def routes(image, **web):
    model = {"services": {"front": {"image": image, **PUBLISHED}, "web": web}}
    return list(map(str, find_sites(model)))


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ("Host(`Shop.test`)", ["shop.test/"]),
        ('Host("a.test", "b.test")', ["a.test/", "b.test/"]),
        ("PathPrefix(`/api`)", ["/api"]),
        ("Host(`a`) && (PathPrefix(`/api`)\n || Path(`/docs`))", ["a/api", "a/docs"]),
        ("Host(`a`) || Host(`b`) && PathPrefix(`/b`)", ["a/", "b/b"]),
        ("Host(`a`) && !PathPrefix(`/admin`)", ["a/"]),
        ("HostRegexp(`^(a||b)!$`) && PathPrefix(`/users/{id:[0-9]+}`)", ["/users/"]),
        ("Host(`bücher.test`)", ["xn--bcher-kva.test/"]),
        ("Host(`a b`)", []),
        ("Host(`a..b`)", []),
        ("Host(`a`", []),
    ],
)
def test_a_rule_of_traefik_has_hosts_and_paths(rule, expected):
    """`&&` binds more tightly than `||`, and a broken rule has none."""
    assert routes("traefik:3", labels={RULE: rule}) == expected


def test_the_other_conventions_are_read():
    """They are those of Traefik 1, nginx-proxy and caddy-docker-proxy."""
    old = {"traefik.frontend.rule": "Host:a,b;PathPrefixStrip:/api"}
    assert routes("traefik:1.7", labels=old) == ["a/api", "b/api"]
    variables = {"VIRTUAL_HOST": "a.test, *.b.test,~^c$", "VIRTUAL_PATH": "/api/"}
    assert routes("nginx-proxy", environment=variables) == ["a.test/api/", "www.b.test/api/"]
    labels = {"caddy": "http://a.test:80, b.test", "caddy.handle_path": "/api/*"}
    assert routes("caddy-docker-proxy", labels=labels) == ["a.test/api/", "b.test/api/"]


def test_labels_need_their_own_proxy():
    """They are often meant for one in another project."""
    assert not routes("nginx", labels={RULE: "Host(`a`)"})
    assert not routes("traefik", labels={RULE: "Host(`a`)", "traefik.enable": "false"})
    site = {"image": "nginx", "environment": {"VIRTUAL_HOST": "a"}, **PUBLISHED}
    assert not find_sites({"services": {"one": site, "two": site}})


def test_a_page_takes_the_most_specific_route():
    """Another host takes none."""
    sites = [Site("front", "shop", "a"), Site("front", "api", "a", "/api")]
    assert site_of(sites, "front", Page(80, "/api/items", "a")).service == "api"
    assert site_of(sites, "front", Page(80, "/items", "a")).service == "shop"
    assert site_of(sites, "front", Page(80, "/api", "b")) is None
