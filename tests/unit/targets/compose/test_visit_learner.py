"""What the learner makes of recordings that are written down here."""

import pytest
from written_recordings import first, note, recording

from straybit.targets.compose.recording.exchanges import (
    Obstacle,
    RecordingError,
    Refusal,
)
from straybit.targets.compose.recording.learning.learner import MAX_BODY_BYTES, learn
from straybit_faults.visit.records import Take

UUID = "0b0f6a0e-5c1d-4a53-9d3e-6f1f3c8a7b21"


def test_a_token_comes_from_the_login():
    """Each session takes its own, and the file has neither it nor the password."""
    login = {"body": {"user": "ann", "password": "hunter2"}, "reply": {"jwt": "a1.b2.c3.d4"}}
    visit = first(
        ("POST /login", login), *note(headers={"authorization": "Bearer a1.b2.c3.d4"})
    ).visit
    assert visit.login[0].take == {"token": Take(json="jwt")}
    assert visit.login[0].json == {"user": "ann", "password": "${VISIT_PASSWORD}"}
    assert visit.read[0].headers == {"authorization": "Bearer {{token}}"}


def test_a_hidden_field_comes_from_its_form():
    """An earlier page mentions the same revision, and may still do so after the next write."""
    revision = "b77ce92166e2e886222d08fbc263d0a1f0220ab4"
    visit = first(
        ("GET /", {"reply": f'<a href="/commit/{revision}">'}),
        ("GET /form", {"reply": f'<input name="parent" value="{revision}">'}),
        *note(body=f"text=milk&parent={revision}"),
    ).visit
    assert (visit.write[0].send, visit.write[0].take) == (
        "GET /form",
        {"parent": Take(field="parent")},
    )


@pytest.mark.parametrize(
    ("front_page", "name", "read"),
    [("Welcome", "{{NAME}}", "{{link}}"), ("Opening hours", "Opening_hours", "/Opening_hours")],
)
def test_a_name_that_the_user_has_asked_for_is_new(front_page, name, read):
    """A wiki repeats it before the page exists. One that the wiki has shown first stays."""
    saved = {"body": "text=milk", "status": 302, "reply_headers": {"location": "/Opening_hours"}}
    visit = first(
        ("GET /", {"reply": front_page}),
        ("GET /?search=Opening+hours", {"reply": '<a href="/Opening_hours">Create it</a>'}),
        ("POST /?title=Opening_hours", saved),
        ("GET /Opening_hours", {"reply": "milk"}),
    ).visit
    assert (visit.write[0].send, visit.read[0].send) == (f"POST /?title={name}", f"GET {read}")


@pytest.mark.parametrize("folder", ["6/67", "a/ab"])
def test_an_upload_that_the_application_renames_gets_a_name_without_case(folder):
    """A wiki capitalises the file's name, and stores it in folders that come from its hash."""
    body = (
        '--b\r\nContent-Disposition: form-data; name="file"; filename="minutes.txt"\r\n\r\nmilk\r\n'
        '--b\r\nContent-Disposition: form-data; name="to"\r\n\r\nMinutes.txt\r\n--b--\r\n'
    )
    upload = {
        "body": body,
        "headers": {"content-type": "multipart/form-data; boundary=b"},
        "status": 302,
        "reply_headers": {"location": "/File:Minutes.txt"},
    }
    visit = first(
        ("POST /upload", upload),
        ("GET /File:Minutes.txt", {"reply": f'<a href="/images/{folder}/Minutes.txt">'}),
        (f"GET /images/{folder}/Minutes.txt", {"reply": "milk"}),
    ).visit
    form = visit.write[0].multipart
    assert visit.invent == {"digits": "digits 15"}
    assert form["file"].filename == form["to"] == "{{digits}}.txt"
    assert Take(pattern=r"(/images/\w+/\w+/{{digits}}\.txt)") in visit.write[1].take.values()


def test_only_the_new_id_in_a_path_is_taken():
    """The project has the same number by chance."""
    visit = first(
        ("POST /projects/1/bills", {"body": {"what": "milk", "payer_id": 1}, "reply": {"id": 1}}),
        ("GET /projects/1/bills/1", {"reply": "milk"}),
    ).visit
    assert visit.read[0].send == "GET /projects/1/bills/{{bill_id}}"


def test_a_link_in_a_list_is_found_beside_the_id():
    """The list has more links after each write."""
    rows = '<a href="/notes/6">bread</a>\n<a href="/notes/7">milk</a>'
    visit = first(
        ("POST /notes", {"body": "text=milk", "status": 303, "reply_headers": {"location": "/"}}),
        ("GET /", {"reply": rows}),
        ("GET /notes/7", {"reply": "milk"}),
    ).visit
    assert [one.send for one in (*visit.write, *visit.read)] == [
        "POST /notes",
        "GET /",
        "GET {{link}}",
    ]
    assert visit.write[1].take["link"].near == "{{ID}}"


def test_what_the_client_makes_up_is_invented():
    """Otherwise each write would replace the one before."""
    visit = first(
        (f"PUT /notes/{UUID}", {"body": {"text": "milk", "at": 1790000000123}}),
        (f"GET /notes/{UUID}", {"reply": "milk"}),
    ).visit
    assert visit.invent == {"uuid": "uuid", "milliseconds": "milliseconds"}
    assert visit.write[0].json == {"text": "{{ID}}", "at": "{{milliseconds|number}}"}
    assert visit.read[0].send == "GET /notes/{{uuid}}"


def test_only_the_current_time_is_invented():
    """An application may drop an event that seems old, but the user has chosen the other time."""
    event = {"text": "milk", "at": "2027-01-10T02:49:36.5+01:00", "due": "2027-02-01T00:00:00Z"}
    date = {"date": "Sun, 10 Jan 2027 01:49:37 GMT"}
    visit = first(*note(body=event, reply_headers=date)).visit
    assert visit.invent == {"time": "time"}
    assert visit.write[0].json == {**event, "text": "{{ID}}", "at": "{{time}}"}


def test_polling_is_no_part_of_the_write():
    """The search is a POST, which has found nothing at first."""
    visit = first(
        ("POST /events", {"body": {"text": "milk"}, "status": 204}),
        ("POST /search", {"body": {"for": "milk"}, "reply": []}),
        ("POST /search", {"body": {"for": "milk"}, "reply": ["milk"]}),
    ).visit
    assert [one.send for one in (*visit.write, *visit.read)] == ["POST /events", "POST /search"]


def test_the_cleanup_of_a_test_is_left_out():
    """It comes after the last reply that shows the word."""
    visit = first(*note(), ("DELETE /notes/7", {}), ("GET /notes", {"reply": "[]"})).visit
    assert [one.send for one in visit.write] == ["POST /notes"]


def test_recorded_text_is_no_template():
    """Braces and dollar signs are sent as they were."""
    visit = first(*note(body={"text": "milk", "price": "${5} {{each}}"})).visit
    assert visit.write[0].json["price"] == "$${5} {{{{each}}"


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ([], "No request has reached the copy"),
        (
            [("POST /login", {"body": "user=annie&password=x"}), ("GET /", {"reply": "annie"})],
            "Nothing was saved",
        ),
        (note(status=422), "POST /notes got 422"),
        (note()[:1], r"No later reply shows any text that was sent \(POST /notes\)"),
        ([("POST /login/2fa", {"body": "code=123456"}), *note()], "a second factor, in `code`"),
        (note(headers={"x-signature": "c2lnbmVkIGJ5IGFubg9xYz"}), "is signed, in `x-signature`"),
        (note(headers={"authorization": "AWS4-HMAC-SHA256 Signature=1"}), "is signed"),
        (note(body={"text": "milk", "more": "." * MAX_BODY_BYTES}), "with a smaller file"),
    ],
)
def test_a_recording_is_refused_with_its_reason(steps, reason):
    """The user's name after the login is nothing that was saved."""
    with pytest.raises(RecordingError, match=reason):
        first(*steps)


def test_a_refused_websocket_is_named_if_nothing_was_saved():
    """The application may have tried to save through it."""
    refusals = [Refusal("localhost:8000", Obstacle.WEBSOCKET)]
    with pytest.raises(RecordingError, match="cannot record a WebSocket"):
        next(learn(recording(("GET /", {}), refusals=refusals)))
