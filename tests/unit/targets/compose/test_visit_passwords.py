"""No password stands in a visit, or in a message about it, however it was sent."""

import base64
import json
import xmlrpc.client

import pytest
from written_recordings import first, note, recording

from straybit.targets.compose.description.visit_file import dump_visit
from straybit.targets.compose.recording.exchanges import RecordingError
from straybit.targets.compose.recording.learning.learner import learn
from straybit_faults.visit.bodies import build_body

XML = {"content-type": "text/xml"}
SESSION = {"reply_headers": {"set-cookie": "sid=0a1b2c3d4e; Path=/"}}
IN_SESSION = note(headers={"cookie": "sid=0a1b2c3d4e"})
ODD = 'sesame & "<sons>" 1'
LOGIN = ("POST /login", {"body": {"user": "ann", "password": ODD}})


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def xml_call(method, *arguments):
    return {"body": xmlrpc.client.dumps(arguments, method), "headers": XML}


def json_call(method, *arguments):
    return {"body": {"jsonrpc": "2.0", "id": 1, "method": method, "params": arguments}}


def multipart(head, content):
    body = f"--b\r\nContent-Disposition: form-data; {head}\r\n\r\n{content}\r\n--b--\r\n"
    return {"body": body, "headers": {"content-type": "multipart/form-data; boundary=b"}}


def assert_no_leak(*steps, **options):
    for candidate in learn(recording(*steps), suggested="milk", **options):
        assert "sesame" not in dump_visit(candidate.visit)
        assert any("sesame" in secret.value for secret in candidate.secrets)
        assert "sesame" not in repr(candidate)


@pytest.mark.parametrize(
    "keys",
    [
        {"headers": {"authorization": f"Basic {encoded('ann:sesame 42')}"}},
        {"headers": {"authorization": f"Basic {encoded('sesame0123456789abcdef:api_token')}"}},
        {"headers": {"authorization": "Bearer sesame42"}},
        {"headers": {"authorization": "sesame street"}},
        {"headers": {"x-api-key": "sesame42"}},
        {"headers": {"x-zugang": "sesame"}},
        {"headers": {"x-zugang": "sesame42", "authorization": "Bearer 0a1b2c3d4e"}},
        {"headers": {"cookie": "session=sesame42"}},
        {"headers": {"cookie": "session=0a1b2c3d4e; pw=sesame"}},
        {"body": "text=milk&pwd=sesame+42"},
        {"body": "text=milk&kennwort=sesame42"},
        {"body": "text=milk&kennwort=milk4sesame"},
        {"body": {"text": "milk", "smtp": {"password": "sesame"}}},
        {"body": {"text": "milk", "password": "sesame", "again": "sesame"}},
        {"body": {"text": "milk", "password": "sesame", "as": "ann:sesame"}},
        {"body": {"text": "milk", "query": 'login(password: "sesame")'}},
        {"body": {"text": "milk", "smtp": json.dumps({"pwd": '"sesame"'})}},
        {"body": {"text": "milk", "smtp": "host: mail\npassword: sesame\n"}},
        {"body": {"text": "milk", "smtp": '<smtp><Pass type="x">a&amp;sesame</Pass></smtp>'}},
        {"body": {"text": "milk", "clone_url": "https://ann:a%26sesame@git.test/notes"}},
        multipart('name="file"; filename="a.json"', '{"text": "milk", "password": "sesame"}'),
    ],
)
def test_a_secret_in_the_write_becomes_a_variable(keys):
    """That holds for every candidate."""
    assert_no_leak(*note(**keys))


@pytest.mark.parametrize(
    ("line", "keys"),
    [
        ("POST /rpc", xml_call("login", "ann", "sesame")),
        ("POST /rpc", xml_call("login", {"wer": "ann", "kennwort": ODD})),
        ("POST /rpc", json_call("login", "ann", "sesame")),
        ("POST /rpc", {"body": ["ann", "sesame"]}),
        ("POST /rein", {"body": "user=ann&kennwort=sesame"}),
        ("POST /rein", {"body": "data=%7B%22k%22%3A%22sesame%22%7D"}),
        ("POST /rein", {"body": "ann sesame"}),
        ("POST /rein", {"body": "user=ann&password=open; sesame"}),
        ("POST /rein", {"body": {"user": "ann", "secretText": "sesame"}}),
        ("POST /rein", {"body": '<s:In xmlns:s="urn:a"><K>sesame</K></s:In>', "headers": XML}),
        ("POST /rein", {"headers": {"x-zugang": "sesame"}}),
        ("POST /rein", multipart('name="kennwort"', "sesame")),
        ("POST /graphql", {"body": {"query": 'mutation { rein(k: "sesame") }'}}),
        ("POST /rein/ann/sesame", {}),
        ("GET /login/ann/sesame", {}),
        ("GET /rein?u=ann&k=sesame", {}),
        ("GET /rein?sesame", {}),
    ],
)
def test_a_login_is_known_by_its_session(line, keys):
    """No name says that it has a password."""
    assert_no_leak((line, keys | SESSION), *IN_SESSION)


def test_a_login_with_a_query_may_get_a_page():
    """A page alone, which sets a cookie too, is no login."""
    page = {"reply_headers": SESSION["reply_headers"] | {"content-type": "text/html"}}
    assert_no_leak(("GET /rein?u=ann&k=sesame", page), *IN_SESSION)
    assert first(("GET /login/welcome", page), *IN_SESSION).secrets == []


def test_a_login_without_any_sign_has_no_password_in_any_candidate():
    """Its session is older, and the script has opened no form."""
    login = {"body": "u=ann&k=sesame", "headers": IN_SESSION[0][1]["headers"]}
    steps = recording(("GET /", SESSION), ("POST /rein", login), *IN_SESSION)
    texts = [dump_visit(one.visit) for one in learn(steps, suggested="milk")]
    assert any("POST /rein" in text for text in texts)
    assert not any("sesame" in text for text in texts)


def test_a_login_is_known_by_the_page_before_it():
    """The input has no name, and the session is older than the login."""
    form = {"reply": '<input type="password"><input type="hidden" name="realm" value="home">'}
    login = {"body": {"user": "ann", "geheim": "sesame", "realm": "home"}}
    visit = first(("GET /", form | SESSION), ("POST /", login), *IN_SESSION).visit
    assert visit.login[-1].json == {"user": "ann", "geheim": "${VISIT_SECRET}", "realm": "home"}


def test_a_password_is_known_by_its_input():
    """Its name says nothing."""
    form = {"reply": '<input name="kennwort" type="password">'}
    visit = first(("GET /", form), ("POST /", {"body": "kennwort=sesame"}), *note()).visit
    assert visit.login[0].form == {"kennwort": "${VISIT_PASSWORD}"}


def test_a_password_that_is_saved_is_known_by_its_page():
    """A script sends it under another name than that of its input."""
    form = ("GET /settings", {"reply": '<input id="smtp" type="password">'})
    assert_no_leak(LOGIN, form, *note(body={"text": "milk", "geheim": "sesame"}))


@pytest.mark.parametrize("call", [xml_call, json_call])
@pytest.mark.parametrize("password", ["admin", ODD])
def test_arguments_become_variables_and_are_sent_as_before(call, password):
    """There is no session, so each call has the password. The user learns which is which."""
    candidate = first(
        ("POST /rpc", call("add", "annie", password, "milk")),
        ("GET /notes", {"reply": "milk, by the admin"}),
        suggested="milk",
    )
    origins = {one.value: one.origin for one in candidate.secrets}
    assert origins == {"annie": "argument 1 of POST /rpc", password: "argument 2 of POST /rpc"}
    values = {f"${one.variable}": one.value for one in candidate.secrets} | {"ID": "tea"}
    body, _ = build_body(candidate.visit.write[0], values)
    sent = xmlrpc.client.loads(body)[0] if call is xml_call else json.loads(body)["params"]
    assert list(sent) == ["annie", password, "tea"]


def test_a_session_among_the_arguments_is_taken_from_the_login():
    """It is no constant, and no variable."""
    login = xml_call("login", "sesame") | {"reply": "<value><string>0a1b2c3d4e</string></value>"}
    write = xml_call("add", "0a1b2c3d4e", "milk")
    steps = [("POST /rpc", login), ("POST /rpc", write), ("GET /notes", {"reply": "milk"})]
    assert_no_leak(*steps)
    assert "<string>{{token}}</string>" in first(*steps, suggested="milk").visit.write[0].body


def test_a_value_that_each_request_has_is_a_secret():
    """No reply shows it, and there is no login."""
    assert_no_leak(
        ("POST /notes?p=sesame", {"body": {"text": "milk"}}),
        ("GET /notes?p=sesame", {"reply": "milk"}),
    )


def test_a_secret_of_the_user_is_known_by_its_value():
    """The visit uses that variable."""
    steps = [("POST /u/sesame/notes", {"body": "milk"}), ("GET /notes", {"reply": "milk"})]
    visit = first(*steps, variables={"APP_TOKEN": "sesame"}).visit
    assert visit.write[0].send == "POST /u/${APP_TOKEN}/notes"


def test_a_variable_with_the_same_password_is_reused():
    """One with another value keeps its name."""
    steps = [("POST /login", {"body": "password=sesame"}), *note()]
    for variables, expected in [
        ({"ADMIN_PASSWORD": "sesame"}, "ADMIN_PASSWORD"),
        ({"VISIT_PASSWORD": "other"}, "VISIT_PASSWORD_2"),
    ]:
        assert [one.variable for one in first(*steps, variables=variables).secrets] == [expected]


def test_a_password_that_comes_back_is_not_expected():
    """A redirection, a heading and the `Referer` have it."""
    login = {"body": "pw=sesame", "status": 302, "reply_headers": {"location": "/u/sesame"}}
    referer = {"referer": "http://localhost:8000/u/sesame"}
    page = ("GET /u/sesame", {"reply": "<h1>Hello sesame</h1>"})
    assert_no_leak(("POST /login", login), page, *note(headers=referer))


def test_ordinary_values_stay():
    """The application has no login, and no reply shows them."""
    body = {"text": "milk", "expire": "never", "tags": ["food"], "due": "2027-01-10T10:00"}
    candidate = first(*note(body=body))
    assert (candidate.secrets, candidate.visit.write[0].json) == ([], body | {"text": "{{ID}}"})


@pytest.mark.parametrize(
    "steps",
    [
        [("POST /rein", {"body": b"\0\x06sesame"} | SESSION), *IN_SESSION],
        note(body={"text": "milk", "smtp": encoded('{"password": "sesame"}')}),
        [LOGIN, *note(body={"text": "milk", "as": encoded(f"ann:{ODD}")})],
        [LOGIN, *note(body={"text": "milk", "as": f"0x{ODD.encode().hex()}"})],
        [LOGIN, *note(body={"text": "milk", "as": json.dumps([json.dumps([ODD])])})],
        [LOGIN, *note(body={"text": "milk", ODD: True})],
    ],
    ids=["binary", "JSON in base64", "base64", "hex", "escaped twice", "a key"],
)
def test_a_password_that_cannot_be_taken_out_is_refused(steps):
    """The message names the request."""
    with pytest.raises(RecordingError, match=r"POST /\w+ .* straybit cannot take") as error:
        first(*steps, suggested="milk")
    assert "sesame" not in str(error.value)


def test_a_message_has_no_password_from_a_path():
    """It lists the requests that have saved nothing."""
    steps = [("POST /login/ann/sesame", SESSION), ("POST /u/sesame", IN_SESSION[0][1])]
    with pytest.raises(RecordingError, match=r"\(POST /u/\*\*\*\)"):
        first(*steps)
