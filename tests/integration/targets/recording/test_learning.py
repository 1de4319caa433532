"""A visit is recorded on one server, learned, and proved on another that has not seen it."""

import re
from contextlib import closing
from pathlib import Path

import pytest
import requests
from notebook import PASSWORD, Handler, running_notebook

from straybit.targets.compose.recording.challenge import challenge
from straybit.targets.compose.recording.choice import choose
from straybit.targets.compose.recording.learning.learner import learn
from straybit.targets.compose.recording.proxy import RecordingProxy
from straybit.targets.compose.writes import proof
from straybit.targets.compose.writes.proof import Flaw, Proof

ADDRESS = "http://localhost:8000"
IMAGE = b"\x89PNG\r\n\x1a\n\0\0\0\x7f"


@pytest.fixture(autouse=True)
def _little_patience(monkeypatch):
    monkeypatch.setattr(proof, "MIN_PATIENCE_S", 0.05)
    monkeypatch.setattr(proof, "WRITES_FOR_LIST", 40)


def record(visit, *flaws):
    """Return the result of a visit after a login. The proof runs on a notebook with `flaws`."""
    with running_notebook() as notebook, requests.Session() as client:
        with closing(RecordingProxy({8000: notebook.server_address})) as proxy:
            client.trust_env = False
            client.proxies = {"http": f"http://{proxy.address}"}

            def send(method, path, **options):
                return client.request(method, ADDRESS + path, allow_redirects=False, **options)

            send("GET", "/login")
            for password in ("a slip of the pen", PASSWORD):
                reply = send("POST", "/login", data={"password": password, "csrf": "a&b<c"})
            client.headers["Cookie"] = reply.headers["Set-Cookie"].partition(";")[0]
            send("GET", "/")
            visit(send)
        recording = challenge(proxy.recording(), proxy.ports)
    with running_notebook(*flaws) as fresh:
        candidates = learn(recording)
        ports = {8000: fresh.server_address}
        return choose(candidates, ports, path=Path("visit.yaml"), patience_s=0.05)


def add_note(send):
    number = send("POST", "/notes", json={"text": "Buy some milk"}).json()["id"]
    send("GET", "/search?milk")
    send("GET", "/notes")
    send("GET", f"/notes/{number}")


def test_a_note_needs_four_requests_and_no_password():
    """The slip, the search and the list are left out."""
    attempt = record(add_note)
    assert isinstance(attempt.result, Proof)
    assert re.findall(r"send: (.*)", attempt.text) == [
        *("GET /login", "POST /login", "POST /notes", "GET /notes/{{note_id}}"),
        "GET /",
    ]
    assert "password: ${VISIT_PASSWORD}" in attempt.text
    assert "p&ss" not in attempt.text
    assert "slip" not in attempt.text
    assert not attempt.candidate.visit.edits


def test_an_image_keeps_its_bytes_and_gets_the_id():
    """The read follows the redirection, although that names another host."""

    def upload(send):
        reply = send("POST", "/uploads", files={"file": ("cat.png", IMAGE.replace(b"\x89", b"x"))})
        send("GET", reply.headers["Location"].removeprefix("http://elsewhere.test"))

    attempt = record(upload)
    assert isinstance(attempt.result, Proof)
    visit = attempt.candidate.visit
    file = visit.write[0].multipart["file"]
    assert (file.filename, file.content) == ("{{NAME}}.png", "{{ID}}")
    assert visit.read[0].send == "GET {{link}}"


def test_a_setting_is_an_edit():
    """Each write replaces the one before."""

    def change_setting(send):
        send("GET", "/setting")
        send("PUT", "/setting", data="dark")
        send("GET", "/setting")

    attempt = record(change_setting)
    assert isinstance(attempt.result, Proof)
    assert attempt.candidate.visit.edits


@pytest.mark.parametrize(
    ("flaw", "expected"), [("loses some", Flaw.LOST), ("replaces", Flaw.OVERWRITTEN)]
)
def test_an_application_that_loses_notes_gets_no_visit(flaw, expected):
    """No later candidate hides that, and notes that replace each other are no edit."""
    assert record(add_note, flaw).result.flaw is expected


def test_a_failed_proof_names_its_request():
    """It is not blamed on a later one."""
    error = record(add_note, "no login").result
    assert "`POST /login` in line" in str(error)
    assert "p&ss" not in str(error)


@pytest.mark.parametrize(
    ("path", "more"), [("/ann/sesame/notes", {}), ("/notes", {"kennwort": "sesame"})]
)
def test_the_application_tells_which_plain_word_is_the_password(monkeypatch, path, more):
    """Only the write has it, and there is no session."""

    def answer(handler):
        body = handler.rfile.read(int(handler.headers.get("Content-Length", 0)))
        if handler.command == "POST" and not re.search(r"sesame\b", f"{handler.path} {body}"):
            return handler.reply(401, "Who are you?")
        handler.path = handler.path.removeprefix("/ann/sesame")
        return handler.reply(*handler.route(body))

    for method in ("do_GET", "do_POST"):
        monkeypatch.setattr(Handler, method, answer)
    with running_notebook() as notebook, requests.Session() as client:
        with closing(RecordingProxy({8000: notebook.server_address})) as proxy:
            client.trust_env = False
            client.proxies = {"http": f"http://{proxy.address}"}
            client.post(ADDRESS + path, json={"text": "milk", "expire": "never", **more})
            client.get(f"{ADDRESS}/notes/1")
        candidates = learn(challenge(proxy.recording(), proxy.ports))
        attempt = choose(candidates, proxy.ports, path=Path("visit.yaml"), patience_s=0.05)
    assert isinstance(attempt.result, Proof)
    assert [one.value for one in attempt.candidate.secrets] == ["sesame"]
    assert "sesame" not in attempt.text
