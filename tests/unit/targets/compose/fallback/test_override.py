"""The compose file that puts proxies between services.

Real `docker compose` merges it in tests/docker.
"""

import json
import re

import pytest

from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.fallback.override import build_override


def service(**settings):
    """A service on the default network."""
    return {"networks": {"default": None}, **settings}


def merged(services, *links, **options):
    """The services of the override, as JSON, and the override."""
    found = build_override({"name": "shop", "services": services}, links, "straybit:1", **options)
    return json.loads(re.sub(r"!override (\[)", r"\1", found.text)), found


def bodies(file, proxy="straybit-web"):
    """The links of one proxy, by name."""
    return {body["name"]: body["listen"] for body in json.loads(file["configs"][proxy]["content"])}


def test_a_caller_gets_another_address_for_each_name_of_its_callee():
    """Every name of a callee resolves to the caller's proxy,
    so the caller needs no new configuration.
    """
    db = {"networks": {"default": {"aliases": ["store"]}}, "container_name": "shop-db"}
    file, found = merged({"web": service(), "db": db}, ComposeLink("web", "db", 5432))
    assert file["services"]["web"] == {
        "links": ["straybit-web:db", "straybit-web:shop-db", "straybit-web:store"]
    }
    assert found.changed == ("web",)
    assert bodies(file) == {"web:db": "[::]:5432"}


def test_an_alias_from_links_leads_to_the_proxy():
    """A name that the caller's own `links` give to the callee does not bypass the proxy."""
    file, _ = merged(
        {"web": service(links=["db:store", "other"]), "db": service()},
        ComposeLink("web", "db", 5432),
    )
    assert file["services"]["web"] == {"links": ["straybit-web:db", "straybit-web:store"]}


def test_a_port_that_is_published_twice_is_one_link():
    """Ports that are published for both IPv4 and IPv6 get one link each."""
    ports = [
        {"target": to, "published": str(to), "host_ip": ip}
        for to in (80, 443)
        for ip in ("127.0.0.1", "::1")
    ]
    file, _ = merged({"web": service(ports=ports)})
    assert bodies(file, "straybit-test") == {
        "test:web": "[::]:61001",
        "test:web..443": "[::]:61002",
    }
    assert [port["target"] for port in file["services"]["straybit-test"]["ports"][1:]] == [
        61001,
        61001,
        61002,
        61002,
    ]


def test_ports_that_nobody_watches_pass_through():
    """The proxy takes over a name with all its ports, including those that are not watched."""
    file, _ = merged(
        {"web": service(), "mq": service(expose=["15672"])},
        ComposeLink("web", "mq", 5672),
        exposed={"mq": [5672, 4369]},
    )
    assert bodies(file).keys() == {"web:mq", "web:mq..4369", "web:mq..15672"}


def test_callees_with_the_same_port_get_a_proxy_each():
    """Callees with the same port get separate proxies,
    since one proxy could not tell them apart.
    """
    file, found = merged(
        {"web": service(), "a": service(), "b": service()},
        ComposeLink("web", "a", 80),
        ComposeLink("web", "b", 80),
    )
    assert file["services"]["web"]["links"] == ["straybit-web:a", "straybit-web-2:b"]
    assert found.proxies == ("straybit-web", "straybit-web-2")
    assert (bodies(file), bodies(file, "straybit-web-2")) == (
        {"web:a": "[::]:80"},
        {"web:b": "[::]:80"},
    )


def test_published_ports_move_to_the_proxy_as_the_callers_of_the_test():
    """Fixed TCP ports move to the proxy; ports that the test cannot know and UDP ports stay."""
    fixed = {"target": 8000, "published": "80", "host_ip": "127.0.0.1", "protocol": "tcp"}
    others = [
        {"target": 53, "published": "53", "protocol": "udp"},
        {"target": 9000, "protocol": "tcp"},
    ]
    file, _ = merged(
        {"web": service(ports=[fixed, *others]), "db": service()}, ComposeLink("web", "db", 5432)
    )
    assert file["services"]["web"]["ports"] == others
    (port,) = [port for port in file["services"]["straybit-test"]["ports"] if port.get("published")]
    assert {**port, "target": 8000} == fixed
    assert bodies(file, "straybit-test")["test:web"] == f"[::]:{port['target']}"


def test_a_service_that_keeps_data_is_left_alone_unless_it_calls_another_one():
    """A service that keeps data is not recreated,
    since it could lose what is outside its volumes.
    """
    ports = [{"target": 5432, "published": "5432", "protocol": "tcp"}]
    services = {"web": service(), "db": service(ports=ports)}
    _, found = merged(services, ComposeLink("web", "db", 5432), keepers={"db"})
    assert found.changed == ("web",)
    _, found = merged(services, ComposeLink("web", "db", 5432))
    assert found.changed == ("web", "db")


def test_a_service_in_the_network_of_another_one_gets_its_links_there():
    """Links go on the service that owns the network,
    because Compose refuses `links` with `network_mode`.
    """
    services = {"vpn": service(), "web": {"network_mode": "service:vpn"}, "db": service()}
    file, found = merged(services, ComposeLink("web", "db", 5432))
    assert (found.changed, file["services"]["vpn"]["links"]) == (
        ("vpn", "web"),
        ["straybit-vpn:db"],
    )
    assert file["services"]["straybit-vpn"]["networks"].keys() == {"default", "straybit"}


def test_a_service_called_test_can_run_the_test():
    """The link of a service called `test` and that of a published port have different names."""
    web = service(ports=[{"target": 80, "published": "80"}])
    file, _ = merged({"test": service(), "web": web}, ComposeLink("test", "web", 80))
    assert sorted(bodies(file, "straybit-test").values()) == ["[::]:61002", "[::]:80"]


def test_a_server_called_test_is_refused():
    """A server called `test` is refused,
    since its messages would be taken for those of the test.
    """
    with pytest.raises(TargetError, match="rename or stop the service"):
        merged({"test": service(), "web": service()}, ComposeLink("web", "test", 80))
