"""The visitor, and the pages that show whether a service works."""

import codecs
import os

import pytest
from drafting import write_certificates
from ruamel.yaml import YAML
from small_applications import HELLO, READER, REDIS, SERVE, WEB, failure_of, nginx, passes, python

from straybit import Compose, DownAndUp, Kill
from straybit.chaos.errors import TargetError
from straybit.targets.compose.target import start_compose

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

SESSIONS = f"""
import secrets
tokens = []
def answer(request):
    if request.path == "/signup":
        tokens.append(secrets.token_hex(12))
        return tokens[-1]
    assert request.headers["Cookie"].removeprefix("session=") in tokens, "unknown session"
    return len(tokens)
{SERVE}"""


def test_the_visitor_uses_the_copy_as_a_browser_would(start, project):
    """A script from Windows runs, and gets what `prepare` has printed. A kill forgets the session."""
    script = 'set -e\r\ncurl -fsS --compressed -b "session=$PREPARED" localhost:18080/account\r\n'
    (project.folder / "account.sh").write_bytes(codecs.BOM_UTF8 + script.encode())
    cluster = start(
        {"web": python(SESSIONS, ports=["127.0.0.1:18080:8000"])},
        {
            "prepare": "echo warning >&2; curl -fsS http://localhost:18080/signup",
            "healthy": {"visitor": "./account.sh"},
            "traffic": {"visitor": 'curl -fsS -b "session=$$PREPARED" web:8000/account'},
            "callers": {"web": {"ports": [8000]}},
        },
        budget_s=3,
    )
    token = os.environ["PREPARED"]
    assert cluster.exec("visitor", "account.sh") == "1", "it has signed up once"
    assert cluster.exec("visitor", r"echo $'a\041'").strip() == "a!", "a browser quotes like this"
    assert cluster.exec("web", "echo $PREPARED").strip() == token

    message = failure_of(cluster, Kill("web"))
    assert "returned error: 500" in message
    assert token not in message


def test_a_failure_for_the_visitor_quotes_the_services(start):
    """Their ports are open, so only its command can tell."""
    cluster = start(
        {"web": python(SESSIONS)},
        {
            "prepare": {
                "web": "python -c 'import time; time.sleep(1)'",
                "visitor": "curl -fsS --retry 9 --retry-connrefused web:8000/signup",
            },
            "healthy": {"visitor": 'curl -fsS -b "session=$$PREPARED" web:8000/account'},
            "callers": {"web": {"ports": [8000]}},
        },
        budget_s=3,
    )
    message = failure_of(cluster, Kill("web"))
    assert "`healthy` failed in visitor" in message
    assert "Since the fault, web has logged:" in message
    assert message.count("unknown session") == 1


@pytest.mark.parametrize(
    ("description", "words"),
    [
        ({"copy": False, "prepare": "true"}, "`prepare` would change your own data"),
        ({"copy": False, "healthy": {"visitor": "true"}}, "only a copy has"),
        ({"prepare": "echo no such user; exit 3"}, "`prepare` failed in visitor: no such"),
    ],
)
def test_what_the_visitor_cannot_do_is_an_error(project, description, words):
    """Nothing runs on the user's own containers."""
    project.write({"web": python(HELLO)}, **{"x-straybit": description})
    with pytest.raises(TargetError, match=words), start_compose(Compose(project.compose_file), 0):
        pass


def test_a_page_must_stay_the_same_page(start):
    """An installer answers with status 200, too."""
    title = "'Welcome' if os.path.exists('/srv/installed') else 'Installation'"
    web = python(f"import os\nanswer = lambda _: '<title>' + ({title}) + '</title>'\n{SERVE}")
    description = {"prepare": {"web": "touch /srv/installed"}, "callers": {"web": WEB}}
    cluster = start({"web": web}, description, budget_s=3)
    passes(cluster, Kill("web"))
    message = failure_of(cluster, DownAndUp())
    assert 'GET / with the title "Installation" instead of the title "Welcome"' in message


LINKED = f"""
import redis
def answer(request):
    if request.path == "/orders":
        return redis.Redis("db").incr("visits")
    return '<a href="https://other.test/">a</a> <a href="/about">b</a> <a href="/orders#new">c</a>'
{SERVE}"""


def test_init_follows_links_over_tls(project):
    """A page may write in a copy. A console is optional, and a pair without a check is named."""
    write_certificates(project.folder / "tls")
    server = """
        listen 443 ssl; ssl_certificate /tls/server.pem; ssl_certificate_key /tls/server.pem;
        location / { proxy_pass http://web:8000; }
    """
    mounts = {"volumes": ["./tls:/tls:ro"], "ports": ["127.0.0.1:18443:443"]}
    services = {
        "db": REDIS,
        "cache": {**REDIS, "volumes": []},
        "web": python(LINKED, depends_on=["db", "cache"]),
        "front": nginx(server, depends_on=["web"], **mounts),
        "console": python(HELLO, ports=["127.0.0.1::8000"], depends_on=["db"]),
        "admin": python(READER, ports=["127.0.0.1::8000"], depends_on=["db"]),
    }
    project.write(services, volumes={"data": {}})

    output = project.init()

    assert YAML(typ="safe").load(project.description)["x-straybit"]["callers"] == {
        "admin": {"requests": {"db": ["read"]}, **WEB},
        "console": {"optional": True},
        "front": {"get": ["443/", "443/orders"], "ports": [443]},
        "web": {"requests": {"db": ["write"]}, **WEB},
    }
    assert "web is not tested with cache" in output
    assert 'Update("web")' in project.tests.read_text()
    result = project.run("pytest chaos-tests -k down_and_up", exit_codes=[1])
    assert "cache keeps its data in /data, in an anonymous volume" in result
    assert "web with cache: nothing shows" in result
    assert "did not work again" not in result
