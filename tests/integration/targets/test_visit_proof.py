"""A visit against a real server: what is sent, and what its proof finds."""

import base64
import json
from contextlib import closing
from pathlib import Path

import pytest
from notebook import LIST, LOGIN, NOTES, PASSWORD, SETTING, running_notebook

from straybit.targets.compose.description.visit_file import parse_visit
from straybit.targets.compose.writes.proof import Flaw, ProofError, prove_visit
from straybit_faults.visit.replayer import Replayer

VARIABLES = {"NOTEBOOK_PASSWORD": PASSWORD}
UPLOAD = f"""{LOGIN}\
write:
  - send: POST /uploads
    multipart:
      title: "{{{{NAME}}}}"
      file: {{filename: "{{{{NAME}}}}.png", base64: iVBORw0KGgo=, content: "{{{{ID}}}}"}}
    expect: {{to: /notes/*}}
    take:
      link: {{header: Location}}
read:
  - send: GET {{{{link}}}}
"""


def prove(text, notebook, variables=VARIABLES):
    """Prove the visit of a text."""
    file = parse_visit(text, Path("visit.yaml"))
    return prove_visit(file, variables, via=notebook.url, patience_s=0.2)


@pytest.mark.parametrize("text", [NOTES, LIST, UPLOAD, SETTING], ids=range(4))
def test_a_good_visit_is_proved_on_few_connections(text):
    """Another session reads the writes, and no redirection leads to another host."""
    with running_notebook() as notebook:
        proof = prove(text, notebook)
    assert proof.writes >= 12
    assert notebook.login_count == 5
    assert notebook.connection_count < len(notebook.requests) / 3
    assert {headers["Host"] for _, _, headers, _ in notebook.requests} == {"localhost:8000"}


@pytest.mark.parametrize(
    ("text", "defects", "flaw", "words"),
    [
        (NOTES, ["no login"], Flaw.REQUEST, "`POST /login` in line 7 of visit.yaml got 200, and"),
        (NOTES.replace("json: id", "json: key"), [], Flaw.REQUEST, "without JSON with key"),
        (NOTES.replace("Welcome", "Go"), [], Flaw.REQUEST, "does not show 'Go back'"),
        (NOTES.replace("notes/{{note}}", "setting"), [], Flaw.UNSEEN, "It shows: default"),
        (NOTES.replace("notes/{{note}}", "flash"), [], Flaw.UNSEEN, "to a new session"),
        (NOTES.replace("notes/{{note}}", "search?{{ID}}"), [], Flaw.ECHO, "never written"),
        (NOTES, ["hides refusals"], Flaw.HIDDEN_REFUSAL, "even without a login"),
        (LIST, ["pages"], Flaw.PAGED, "only 25 of"),
        (NOTES, ["replaces"], Flaw.OVERWRITTEN, "edits: true"),
        (SETTING.replace("edits: true\n", ""), [], Flaw.OVERWRITTEN, "edits: true"),
        (NOTES, ["loses some"], Flaw.LOST, "The application loses writes without any fault"),
        (LIST, ["loses some"], Flaw.LOST, "The application loses writes without any fault"),
        (NOTES.replace("notes/{{note}}", "notes/1?{{note}}"), [], Flaw.MIXED_UP, "other writes"),
    ],
    ids=range(13),
)
def test_the_proof_says_where_it_stopped_and_why(text, defects, flaw, words):
    """It tells a mistake in the visit from a defect of the application."""
    with running_notebook(*defects) as notebook, pytest.raises(ProofError) as error:
        prove(text, notebook)
    assert (error.value.flaw, words in str(error.value)) == (flaw, True), error.value


def test_a_password_that_the_reply_repeats_is_masked():
    """The beginning of a reply is quoted."""
    with running_notebook() as notebook, pytest.raises(ProofError, match="Wrong pass") as error:
        prove(NOTES, notebook, {"NOTEBOOK_PASSWORD": "tangerine"})
    assert "tangerine" not in str(error.value)
    assert (error.value.stop.section, error.value.stop.index) == ("login", 1)


def test_each_value_is_encoded_for_its_place():
    """A number stays a number, and each write invents its own values."""
    text = f"""{LOGIN}\
basic_auth: ann:${{NOTEBOOK_PASSWORD}}
headers: {{X-Token: "{{{{csrf}}}}"}}
invent: {{key: uuid, count: digits 4}}
write:
  - send: POST /notes?token={{{{csrf}}}}
    json: {{text: "{{{{ID}}}}", key: "{{{{key}}}}", count: "{{{{count|number}}}}", is_new: true}}
    take:
      session: {{cookie: session}}
      number: {{pattern: '(\\d+)', near: id}}
read:
  - send: PUT /setting
    body: "<a>{{{{csrf|html}}}}</a> $$1"
"""
    visit = parse_visit(text, Path("visit.yaml")).visit
    with (
        running_notebook() as notebook,
        closing(Replayer(visit, VARIABLES, via=notebook.url)) as replayer,
    ):
        first, second = replayer.write("one"), replayer.write("two")
        replayer.read("two", second)
    _, path, headers, body = notebook.requests[2]
    assert path == "/notes?token=a%26b%3Cc"
    assert headers["X-Token"] == "a&b<c"
    assert base64.b64decode(headers["Authorization"].split()[1]).decode() == f"ann:{PASSWORD}"
    sent = {"text": "one", "key": first["key"], "count": int(first["count"]), "is_new": True}
    assert json.loads(body) == sent
    assert first["key"] != second["key"]
    assert ({second["session"]}, second["number"]) == (notebook.sessions, "2")
    assert notebook.setting == "<a>a&amp;b&lt;c</a> $1"
