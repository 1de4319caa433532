"""A small application with a login, notes, uploads and a setting. It needs only Python.

Tests run it on loopback, and in a container. Each of its `flaws` is a planted defect.
"""

import html
import json
import secrets
import threading
from contextlib import contextmanager
from email import message_from_bytes
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

PASSWORD = 'p&ss "word" $1'
LOGIN = """\
format: 1
address: http://localhost:8000
login:
  - send: GET /login
    take:
      csrf: {field: csrf}
  - send: POST /login
    form: {user: ann, password: "${NOTEBOOK_PASSWORD}", csrf: "{{csrf}}"}
    expect: {status: 302, to: /}
"""
NOTES = f"""{LOGIN}\
write:
  - send: POST /notes
    json: {{text: "{{{{ID}}}}"}}
    take:
      note: {{json: id}}
read:
  - send: GET /notes/{{{{note}}}}
pages:
  - send: GET /
    expect: {{shows: Welcome back}}
"""
LIST = NOTES.replace("GET /notes/{{note}}", "GET /notes")
SETTING = f"""{LOGIN}\
edits: true
write:
  - send: PUT /setting
    body: "{{{{ID}}}}"
read:
  - send: GET /setting
"""


class Notebook(ThreadingHTTPServer):
    """Keeps everything in memory."""

    request_queue_size = 128

    def __init__(self, address, flaws=()):
        super().__init__(address, Handler)
        self.flaws = set(flaws)
        self.sessions = set()
        self.notes = {}
        self.flashes = {}
        self.setting = "default"
        self.greeting = "Welcome back"
        self.requests = []
        self.connection_count = 0
        self.login_count = 0
        self.lock = threading.Lock()

    @property
    def url(self):
        """Where it listens."""
        return f"http://127.0.0.1:{self.server_port}"

    def add_note(self, text):
        """Store a note, and return its number."""
        with self.lock:
            number = len(self.notes) + 1
            is_lost = "loses some" in self.flaws and number % 7 == 0
            if "replaces" in self.flaws:
                self.notes = dict.fromkeys(self.notes)
            self.notes[number] = None if is_lost else text
        return number

    def list_notes(self):
        """Return the notes that the list shows."""
        notes = list(filter(None, self.notes.copy().values()))
        return notes[-25:] if "pages" in self.flaws else notes


class Handler(BaseHTTPRequestHandler):
    """Answers the requests of one connection."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    token = "a&b<c"

    def setup(self):
        """Count the connection."""
        super().setup()
        self.server.connection_count += 1

    def log_message(self, *_):
        """Log nothing."""

    def answer(self):
        """Answer a request of any method."""
        app = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        app.requests.append((self.command, self.path, self.headers, body))
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("session")
        if self.path == "/login":
            self.log_in(parse_qs(body.decode()))
        elif cookie is not None and cookie.value in app.sessions:
            self.reply(*self.route(body))
        elif "hides refusals" in app.flaws:
            self.reply(200, '{"id": 0, "error": "Please log in"}')
        else:
            self.reply(302, "", {"Location": "/login"})

    do_GET = do_POST = do_PUT = answer  # noqa: N815 - the base class names them

    def log_in(self, form):
        """Show the form, or begin a session."""
        app = self.server
        is_right = form.get("password") == [PASSWORD] and form.get("csrf") == [self.token]
        if self.command == "GET":
            self.reply(200, f'<input value="{html.escape(self.token)}" name="csrf">')
        elif not is_right or "no login" in app.flaws:
            self.reply(200, f"<b>Wrong password:</b> {form.get('password', [''])[0]}")
        else:
            app.login_count += 1
            app.sessions.add(session := secrets.token_hex(8))
            cookie = f"session={session}; Path=/; Secure; HttpOnly"
            self.reply(302, "", {"Location": "http://elsewhere.test/", "Set-Cookie": cookie})

    def route(self, body):  # noqa: PLR0911 - one for each route
        """Return the reply to a user who has logged in."""
        app, address = self.server, urlsplit(self.path)
        match self.command, address.path.split("/")[1:]:
            case "GET", [""]:
                return 200, app.greeting
            case "POST", ["notes"]:
                app.flashes[self.headers["Cookie"]] = body.decode()
                return 201, json.dumps({"id": app.add_note(json.loads(body)["text"])})
            case "POST", ["uploads"]:
                head = f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode()
                content = message_from_bytes(head + body).get_payload()[-1].get_payload(decode=True)
                number = app.add_note(content.decode("latin-1"))
                return 303, "", {"Location": f"http://elsewhere.test/notes/{number}?a=b%20c"}
            case "GET", ["notes"]:
                return 200, "\n".join(app.list_notes())
            case "GET", ["notes", number] if app.notes.get(int(number)):
                return 200, app.notes[int(number)]
            case "GET", ["flash"]:
                return 200, app.flashes.get(self.headers["Cookie"], "")
            case "GET", ["search"]:
                return 200, f"Results for {address.query}"
            case "PUT", ["setting"]:
                return self.save_setting(body.decode())
            case "GET", ["setting"]:
                return 200, app.setting
        return 404, "Not found"

    def save_setting(self, text):
        """A full disk refuses the save, and may leave the file empty."""
        app = self.server
        if "full disk" not in app.flaws:
            app.setting = text
            return 200, "Saved"
        if "truncates" in app.flaws:
            app.setting = ""
        return 507, "No space left"

    def reply(self, status, text, headers=None):
        """Send a reply."""
        self.send_response(status)
        for name, value in {"Content-Length": len(text.encode()), **(headers or {})}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(text.encode())


@contextmanager
def running_notebook(*flaws):
    """Yield a notebook that serves on loopback."""
    with Notebook(("127.0.0.1", 0), flaws) as notebook:
        thread = threading.Thread(target=notebook.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield notebook
        finally:
            notebook.shutdown()
            thread.join()
