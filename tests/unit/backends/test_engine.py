"""A missing engine, compose plugin or image is reported in one line, with advice."""

import hashlib
import json
import os
import signal
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import docker
import psutil
import pytest
import requests

from straybit.backends.clock import LIVE
from straybit.backends.containers import engine as engine_module
from straybit.backends.containers.engine import (
    EngineError,
    ask_docker,
    compose_version,
    find_engine,
    locate_engine,
)
from straybit.backends.containers.guardian import ComposeCall, DockerCall, Guardian
from straybit.backends.doctor import examine


@pytest.fixture
def client(tmp_path, monkeypatch):
    """A docker client that says and returns what a test wants, or does it,
    and nothing else on the path.
    """

    def make(said="", code=1, *, does=""):
        script = tmp_path / "docker"
        script.write_text(
            f"#!/bin/sh\n{does}\n" if does else f"#!/bin/sh\necho '{said}' >&2\nexit {code}\n"
        )
        script.chmod(0o755)
        monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}/bin{os.pathsep}/usr/bin")

    return make


def test_no_engine_is_one_line(monkeypatch, tmp_path):
    """If no engine is listening, the error names the address and says what to do."""
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/nobody.sock")
    with pytest.raises(
        EngineError,
        match="no Docker engine answers at unix:///.*; start it, or name another in DOCKER",
    ):
        find_engine()


def test_an_engine_that_fails_is_not_called_absent(monkeypatch):
    """The message quotes its error."""

    class Failing(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(500)
            self.end_headers()
            self.wfile.write(b'{"message": "still starting"}')

    with HTTPServer(("127.0.0.1", 0), Failing) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        monkeypatch.setenv("DOCKER_HOST", f"tcp://127.0.0.1:{server.server_port}")
        with pytest.raises(EngineError, match="answers with an error: still starting"):
            find_engine()


def test_no_permission_has_its_own_message(monkeypatch, tmp_path):
    """An engine that this user may not access gets a different message than a missing engine."""

    def refuse(_):
        raise PermissionError(13, "Permission denied")

    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/docker.sock")
    monkeypatch.setattr(engine_module, "_check_socket", refuse)
    with pytest.raises(EngineError, match="may not access it: add yourself to the group"):
        find_engine()


@pytest.mark.parametrize(
    "said",
    [
        "docker: compose is not a docker command.",
        "unknown flag: --short\n\nTo get more help with docker, read on",
    ],
)
def test_no_compose_plugin_is_one_line(client, said):
    """A missing compose plugin is one line that says what to install,
    instead of the client's whole help text.
    """
    client(said)
    with pytest.raises(
        EngineError,
        match=r"^no working Docker Compose plugin was found; install it, version 2.24 or newer$",
    ):
        compose_version()


def test_no_client_is_one_line(monkeypatch, tmp_path):
    """A missing docker client is reported in one line, with advice."""
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(
        EngineError,
        match="no docker client on the path; install Docker$",
    ):
        compose_version()
    assert [f.what for f in examine() if not f.ok] == ["client"]


@pytest.mark.parametrize(
    ("said", "told"),
    [
        (
            "Error response from daemon: Bind for 127.0.0.1:2008 failed: port is already allocated",
            "name another port",
        ),
        ("write /var/lib/docker/x: no space left on device", "the disk is full"),
        (
            "Error response from daemon: No such image: straybit:0.1.0",
            "build or pull that image",
        ),
        (
            "Cannot connect to the Docker daemon at unix:///x. Is the docker daemon running?",
            "start it, or name another",
        ),
        (
            "write /var/lib/docker/x: no space left on device",
            "`docker system df` and `docker system prune`$",
        ),
        (
            "permission denied while trying to connect to the Docker daemon socket at unix:///x",
            "add yourself to the",
        ),
        (
            "cannot restrict inter-container communication: no such file",
            r"br_netfilter \(`modprobe br_netfilter`\)$",
        ),
    ],
)
def test_a_compose_error_is_reported_with_advice(client, tmp_path, said, told):
    """A compose error is one line that quotes its last output
    and gives advice for common problems.
    """
    client(said)
    with pytest.raises(EngineError, match=told) as caught:
        ask_docker(["compose", "up"])
    assert said in str(caught.value)
    assert "\n" not in str(caught.value)


def test_a_permission_error_in_a_container_gets_no_socket_advice(client, tmp_path):
    """A file that a container may not open gets no advice about groups."""
    client("exec: /entry.sh: permission denied")
    with pytest.raises(EngineError, match="failed: exec: /entry.sh: permission denied$"):
        ask_docker(["compose", "up"])


@pytest.mark.parametrize("version", ["v2.40.3", "2.24.0-desktop.1", "5.0.1", "dev"])
def test_a_recent_compose_plugin_is_accepted(client, version):
    """A recent compose plugin is accepted, and so is a custom build without a version number."""
    client(does=f"echo {version}")
    assert compose_version() == version


@pytest.mark.parametrize("version", ["2.23.3", "v2.3.4", "1.29.2"])
def test_an_old_compose_plugin_is_refused_with_both_versions(client, version):
    """An old compose plugin, which would reject our file,
    is refused with its version and the minimum.
    """
    client(does=f"echo {version}")
    with pytest.raises(
        EngineError,
        match=f"plugin is version {version}, and 2.24 is the oldest that is supported; install",
    ):
        compose_version()


def test_a_compose_command_that_hangs_times_out(client, tmp_path):
    """A compose command that exceeds its budget raises EngineError."""
    client("", 0)
    (tmp_path / "docker").write_text("#!/bin/sh\nexec sleep 60\n")
    with pytest.raises(EngineError, match="docker compose up failed: not finished within 0.2 s"):
        ask_docker(["compose", "up"], budget_s=0.2)


WITH_A_CHILD = """
sh -c 'trap "" INT; exec sleep 60' &
echo $! >{folder}/begun
wait
"""


def test_compose_is_ended_with_all_it_started_before_an_interrupt_goes_on(client, tmp_path):
    """An interrupt first stops compose's child processes, which would otherwise keep running."""
    os.mkfifo(tmp_path / "begun")
    client(does=WITH_A_CHILD.format(folder=tmp_path))
    children = []

    def interrupt():
        children.append(int((tmp_path / "begun").read_text()))
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    aside = threading.Thread(target=interrupt)
    aside.start()
    with pytest.raises(KeyboardInterrupt):
        ask_docker(["compose", "up"])
    aside.join()
    assert has_ended(children[0])


def test_compose_is_ended_if_the_interrupt_comes_while_it_is_started(client, monkeypatch):
    """On a busy machine, compose may already run when the interrupt reaches the call
    that starts it.
    """
    client(does="exec sleep 60")
    started = []

    class Interrupted(subprocess.Popen):
        def __init__(self, *words, **options):
            super().__init__(*words, **options)
            started.append(self)
            signal.raise_signal(signal.SIGINT)

    monkeypatch.setattr(subprocess, "Popen", Interrupted)
    with pytest.raises(KeyboardInterrupt):
        ask_docker(["compose", "up"])
    assert [process.returncode for process in started] == [-signal.SIGKILL]


@pytest.mark.slow
def test_compose_that_will_not_stop_is_killed_with_its_children(client, tmp_path):
    """A compose command that ignores SIGINT is killed with its children when its time is up."""
    client(
        does=(
            f"trap '' INT; sleep 60 & echo $! >{tmp_path}/child; echo $$ >{tmp_path}/self; wait; "
            "wait; sleep 60"
        )
    )
    with pytest.raises(EngineError, match="not finished within 1 s"):
        ask_docker(["compose", "up"], budget_s=1.0)
    assert all(has_ended(int((tmp_path / name).read_text())) for name in ("child", "self"))


def has_ended(pid):
    """Wait until a killed process is gone."""

    def is_gone():
        try:
            return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    return LIVE.wait_until(is_gone, 5.0)


@pytest.mark.linux("/proc")
def test_the_terminals_interrupt_does_not_reach_compose(client, tmp_path):
    """It has a session of its own: a `down` that cleans up is not hit by Ctrl-C."""
    client(does='read -r _ _ _ _ _ session _ <"/proc/$$/stat"; echo $$ $session')
    own, session = ask_docker(["compose", "down"]).split()
    assert own == session


# -- the guardian ----------------------------------------------------------------------------------


def test_the_guardian_undoes_the_last_action_first_and_reports_all_errors(client, tmp_path):
    """An action that fails is undone as well,
    and one that cannot be undone does not stop the others.
    """
    client(
        does=(
            f'echo "$*" $NET >>{tmp_path}/calls; echo "$1 broke" >&2; case $1 in bad*) exit 1; esac'
        )
    )
    guardian = Guardian()
    guardian.do(
        ComposeCall(("up",), {"NET": "10.1.2"}, options=("-p", "shop")),
        undo=[DockerCall(("first",))],
    )
    with pytest.raises(EngineError, match="^docker bad failed: bad broke$"):
        guardian.do(
            DockerCall(("bad",)), undo=[DockerCall(("bad1",)), DockerCall(("bad2",), may_fail=True)]
        )
    with pytest.raises(EngineError, match="^docker bad1 failed: bad1 broke$"):
        guardian.close()
    calls = (tmp_path / "calls").read_text().splitlines()
    assert calls == ["compose --progress quiet -p shop up 10.1.2", "bad", "bad1", "bad2", "first"]


def test_an_empty_network_that_the_engine_keeps_is_only_a_warning(client, caplog):
    """The engine miscounts until it is restarted, and the run keeps its verdict."""
    client("network a-run_cluster has active endpoints")
    guardian = Guardian()
    guardian.do(DockerCall(("up",), may_fail=True), undo=[DockerCall(("network", "rm"))])
    guardian.close()
    (line,) = caplog.messages
    assert line.endswith(
        "has active endpoints; to remove the network, restart Docker and run `straybit sweep`"
    )


# -- where the engine is ---------------------------------------------------------------------------


@pytest.fixture
def config(tmp_path, monkeypatch):
    """The docker client's folder, with a current context `here`,
    and `away`, which has certificates.
    """
    for name in (
        "DOCKER_HOST",
        "DOCKER_CONTEXT",
        "DOCKER_TLS",
        "DOCKER_TLS_VERIFY",
        "DOCKER_CERT_PATH",
    ):
        monkeypatch.delenv(name, raising=False)
    folder = tmp_path / "config"
    monkeypatch.setenv("DOCKER_CONFIG", str(folder))
    for name, host in (("here", "unix:///here.sock"), ("away", "tcp://away:2376")):
        hashed = hashlib.sha256(name.encode()).hexdigest()
        (folder / "contexts/meta" / hashed).mkdir(parents=True)
        meta = {
            "Name": name,
            "Metadata": {},
            "Endpoints": {"docker": {"Host": host, "SkipTLSVerify": False}},
        }
        (folder / "contexts/meta" / hashed / "meta.json").write_text(json.dumps(meta))
        if name == "away":
            certificates(folder / "contexts/tls" / hashed / "docker")
    (folder / "config.json").write_text('{"currentContext": "here"}')
    return folder


def certificates(folder):
    folder.mkdir(parents=True)
    for name in ("ca.pem", "cert.pem", "key.pem"):
        (folder / name).write_text("")
    return folder


def told(client, tmp_path):
    """Return the DOCKER_HOST and DOCKER_CONTEXT that the docker client receives."""
    client(does='echo "${DOCKER_HOST-none} ${DOCKER_CONTEXT-none}"')
    return ask_docker(["compose", "ps"]).strip()


def test_the_engine_is_where_the_current_context_says(config, client, tmp_path):
    """The engine's address comes from the current context,
    which is also passed to the docker client.
    """
    assert (locate_engine().host, locate_engine().tls) == ("unix:///here.sock", None)
    assert told(client, tmp_path) == "none here"


def test_a_context_that_is_named_goes_before_the_current_one(config, client, tmp_path, monkeypatch):
    """DOCKER_CONTEXT overrides the current context, and its certificates are used."""
    monkeypatch.setenv("DOCKER_CONTEXT", "away")
    place = locate_engine()
    assert place.host == "tcp://away:2376"
    assert place.tls.verify is True
    assert place.tls.ca_cert.endswith("docker/ca.pem")
    assert told(client, tmp_path) == "none away"


def test_certificates_are_shown_to_the_engine(config, monkeypatch):
    """The context's client certificate is used to connect to the context's engine."""
    asked = []

    def refuse(**how):
        asked.append(how)
        raise docker.errors.DockerException("it is a test")

    monkeypatch.setenv("DOCKER_CONTEXT", "away")
    monkeypatch.setattr(docker, "APIClient", refuse)
    with pytest.raises(EngineError, match="no Docker engine answers at tcp://away:2376"):
        find_engine()
    assert asked[0]["base_url"] == "tcp://away:2376"
    assert asked[0]["tls"].cert == locate_engine().tls.cert


def test_a_host_that_is_named_goes_before_any_context(config, client, tmp_path, monkeypatch):
    """DOCKER_HOST overrides any context, and uses no certificates unless TLS is requested."""
    monkeypatch.setenv("DOCKER_HOST", "tcp://there:2375")
    monkeypatch.setenv("DOCKER_CONTEXT", "away")
    monkeypatch.setenv("DOCKER_CERT_PATH", str(certificates(tmp_path / "certificates")))
    assert (locate_engine().host, locate_engine().tls) == ("tcp://there:2375", None)
    assert told(client, tmp_path) == "tcp://there:2375 none"


@pytest.mark.parametrize(
    ("variable", "verify"), [("DOCKER_TLS_VERIFY", True), ("DOCKER_TLS", False)]
)
def test_a_hosts_certificates_are_used(config, tmp_path, monkeypatch, variable, verify):
    """Both TLS variables send the client certificate,
    but only DOCKER_TLS_VERIFY verifies the server.
    """
    folder = certificates(tmp_path / "certificates")
    monkeypatch.setenv("DOCKER_HOST", "tcp://there:2376")
    monkeypatch.setenv("DOCKER_CERT_PATH", str(folder))
    monkeypatch.setenv(variable, "1")
    tls = locate_engine().tls
    assert (tls.verify, tls.cert) == (verify, (str(folder / "cert.pem"), str(folder / "key.pem")))


def test_the_engines_authority_goes_before_a_bundle(config, tmp_path, monkeypatch):
    """REQUESTS_CA_BUNDLE, which many companies set, does not know the authority of docker:dind."""
    trusted = []

    def refuse(adapter, request, *, verify, **_):
        trusted.append(verify)
        raise requests.exceptions.SSLError("SSLError: it is a test")

    folder = certificates(tmp_path / "certificates")
    monkeypatch.setenv("DOCKER_HOST", "tcp://there:2376")
    monkeypatch.setenv("DOCKER_CERT_PATH", str(folder))
    monkeypatch.setenv("DOCKER_TLS_VERIFY", "1")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "company.pem"))
    monkeypatch.setattr(requests.adapters.HTTPAdapter, "send", refuse)
    with pytest.raises(EngineError, match="the TLS handshake .* DOCKER_CERT_PATH"):
        find_engine()
    assert trusted == [str(folder / "ca.pem")]


def test_certificates_that_are_missing_are_one_line(config, monkeypatch):
    """The error for missing certificates says where they were looked for."""
    monkeypatch.setenv("DOCKER_HOST", "tcp://there:2376")
    monkeypatch.setenv("DOCKER_TLS_VERIFY", "1")
    with pytest.raises(
        EngineError, match=f"^TLS needs ca.pem, cert.pem and key.pem in {config} .DOCKER_CERT_PATH"
    ):
        find_engine()


def test_a_context_that_is_not_there_is_one_line(config, monkeypatch):
    """An unknown context is a one-line error; there is no fallback to another engine."""
    monkeypatch.setenv("DOCKER_CONTEXT", "gone")
    with pytest.raises(
        EngineError, match="^the docker context gone does not exist; `docker context ls` lists"
    ):
        find_engine()


def test_the_default_is_the_usual_socket(config, client, tmp_path):
    """If no context is selected, the default socket is used."""
    (config / "config.json").write_text("{}")
    assert locate_engine().host == "unix:///var/run/docker.sock"
    assert told(client, tmp_path) == "none default"
