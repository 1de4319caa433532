"""Which service of a compose application calls which."""

import pytest

from straybit.targets.compose.description.links import (
    UNKNOWN_PORT,
    ComposeLink,
    callees_first,
    find_links,
    outside_hosts,
)


def model(**services):
    """Services on one network, unless they say otherwise."""
    return {
        "name": "shop",
        "services": {
            name: {"networks": {"default": None}, **one} for name, one in services.items()
        },
    }


def found(settings, **callee):
    """The ports of `db` that a service with these settings calls."""
    return [link.port for link in find_links(model(web={"environment": settings}, db=callee))]


@pytest.mark.parametrize(
    ("settings", "port"),
    [
        ({"DATABASE_URL": "postgresql+psycopg://me:secret@db/shop"}, 5432),
        ({"DATABASE_URL": "mysql://db:3307/shop"}, 3307),
        ({"DB_HOST": "db", "DB_PORT": "5433"}, 5433),
        ({"PGHOST": "db", "PGPORT": "5433"}, 5433),
        ({"Redis__Host": "db", "Redis__Port": "6380"}, 6380),
        ({"SERVERS": "cache:1,db:7000"}, 7000),
        ({"BROKER": "db"}, 99),
        ({"SERVER": "db", "PORT": "3000"}, 99),
        ({"JDBC": "jdbc:postgresql://db:5432/shop"}, 5432),
        ({"Shop": "Host=db;Port=5433;Password=secret"}, 5433),
        ({"Shop": "User Id=me; Server=tcp:db,1434"}, 1434),
        ({"Shop": "Data Source=db;Database=shop"}, 99),
        ({"DSN": "port=5433 host=db"}, 5433),
        ({"DSN": "host='db' port='5433'"}, 5433),
    ],
)
def test_a_setting_names_the_server_and_its_port(settings, port):
    """A setting can name a server in a URL, as a host with a separate port, or in a list."""
    assert found(settings, expose=["99"]) == [port]


@pytest.mark.parametrize(
    "settings",
    [
        {"TITLE": "the db"},
        {"DB": "db"},
        {"Shop": "Host=other;Database=db;Port=5433"},
        {"FILE": "/data/db"},
        {"URL": "http://my-db/"},
        {"URL": "postgres://db:secret@other/shop"},
        {"URL": "postgres://db:12345@other/shop"},
        {"DSN": "db:12345@tcp(other:3306)/shop"},
        {"URL": "http://db.example.org/"},
    ],
)
def test_other_texts_with_the_same_word_are_no_links(settings):
    """A setting that mentions a service is a link only if it is an address."""
    assert found(settings, expose=["99"]) == []


def test_a_dependency_is_a_link_even_if_the_port_is_unknown():
    """Only the image may know the port. A job that has to finish first is not called."""
    finished = {"condition": "service_completed_successfully"}
    application = model(web={"depends_on": {"db": {}, "job": finished}}, db={}, job={})
    assert [*find_links(application)] == [ComposeLink("web", "db", UNKNOWN_PORT)]
    assert [*map(str, find_links(application))] == ["web -> db"]
    assert find_links(application, {"db": [5432]}) == {ComposeLink("web", "db", 5432): "depends_on"}


@pytest.mark.parametrize("web", [{"depends_on": {"mq": {}}}, {"environment": {"MQ_HOST": "mq"}}])
def test_a_link_without_a_port_leads_to_that_of_a_known_protocol(web):
    """Of the ports that RabbitMQ's image exposes,
    the link takes that of AMQP and not the lowest.
    """
    assert [*find_links(model(web=web, mq={}), {"mq": [4369, 5671, 5672, 25672]})] == [
        ComposeLink("web", "mq", 5672)
    ]


def test_a_setting_may_use_an_alias_from_links():
    """A name that `links` gives to a service counts as its address."""
    web = {"links": ["db:store"], "environment": {"URL": "mysql://store:3307/shop"}}
    assert [*find_links(model(web=web, db={}))] == [ComposeLink("web", "db", 3307)]


def test_reasons_never_show_a_password():
    """A reason never shows a password, even if the setting is too long to show in full."""
    url = "postgresql://me:hunter2@db:5432/" + 80 * "x"
    (reason,) = find_links(model(web={"environment": {"DATABASE_URL": url}}, db={})).values()
    assert "hunter2" not in reason
    assert "db:5432" in reason


def test_services_without_a_common_network_do_not_call_each_other():
    """Services without a common network have no link, whatever their settings say."""
    application = model(
        web={"environment": {"DB_URL": "http://db"}}, db={"networks": {"other": None}}
    )
    assert find_links(application) == {}


def test_callers_come_after_their_callees():
    """Services that call each other do not make the order endless."""
    calls = [("api", "db"), ("door", "api"), ("api", "queue"), ("queue", "api")]
    links = [ComposeLink(caller, callee, 1) for caller, callee in calls]
    assert callees_first(links) == ["db", "queue", "api", "door"]


def test_hosts_that_are_no_services_are_outside():
    """Hosts that are not services count as outside,
    but files and the container's own address do not.
    """
    settings = {
        "A": "mysql://me:x@db/a",
        "B": "mysql://me:x@far.invalid/a",
        "MAIL_HOST": "mail.invalid",
    }
    settings |= {"C": "sqlite:///a.db", "D": "http://localhost:80", "HOST": "0.0.0.0"}
    assert outside_hosts(model(web={"environment": settings}, db={})).keys() == {
        "far.invalid",
        "mail.invalid",
    }


@pytest.mark.parametrize(
    ("url", "hosts"),
    [
        ("mongodb://me:x@db:27017,far.invalid:27017/shop?w=1,2", {"far.invalid"}),
        ("postgresql://me@[2001:db8::1]:5432/shop", {"2001:db8::1"}),
        ("redis://db:6379,redis://far.invalid", {"far.invalid"}),
        ("http://db,http://[::]:80", set()),
        ("Host=far.invalid;Port=5432", {"far.invalid"}),
        ("Data Source=shop.db", set()),
        ("host='far.invalid' dbname=shop", {"far.invalid"}),
        ("hostaddr=192.0.2.1 dbname=shop", {"192.0.2.1"}),
        ("me:x@tcp(far.invalid:3306)/shop", {"far.invalid"}),
        ("me:x@tcp(db:3306)/shop", set()),
    ],
)
def test_every_host_of_a_url_is_checked(url, hosts):
    """A server outside the application is also found in a list of hosts or settings,
    and by its IPv6 address.
    """
    assert outside_hosts(model(web={"environment": {"URL": url}}, db={})).keys() == hosts


def test_a_reason_shows_only_the_address_in_a_command():
    """A reason quotes only the address from a command, since any option may be a password."""
    application = model(web={"command": ["run", "-a", "hunter2", "db:6379"]}, db={})
    assert [*find_links(application).values()] == ["command: db:6379"]
