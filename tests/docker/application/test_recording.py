"""`straybit record` on a running application, whose own log is the witness."""

import shlex
import socket
import sys
from pathlib import Path

import notebook
import pytest
from outside import leftovers
from small_applications import python

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

WITH_PAGES = """
import itertools, os
REQUESTS = itertools.count()
class Pages(Handler):
    def log_message(self, *_):
        print("request", self.path)
    def reply(self, status, text, headers=None):
        headers = {"Content-Type": "text/html", **(headers or {})}
        if "Location" in headers:
            headers["Location"] = headers["Location"].replace("http://elsewhere.test", ADDRESS)
        if self.path == "/login":
            text = f'<form method=post action={ADDRESS}/login>{text}<input name=password><button>'
        elif self.path == "/":
            text = '<form method=post action=/uploads enctype=multipart/form-data><input type=file name=f><button>'
        super().reply(status, text, headers)
    def answer_once_ready(self):
        if next(REQUESTS) < int(os.environ.get("FAILS_AT_FIRST", 0)) and self.path != "/witness":
            return self.reply(503, "The database is starting.")
        self.answer()
    do_GET = do_POST = answer_once_ready
app = Notebook(("", 8000))
app.RequestHandlerClass = Pages
app.serve_forever()
"""
"""Its login form and its redirections name its configured address."""

SCRIPT = """
import http.client, json, os, urllib.parse
def send(method, path, body=None, **headers):
    connection = http.client.HTTPConnection("localhost", {port})  # it ignores any proxy
    connection.request(method, path, body, headers)
    return connection.getresponse()
send("GET", "/login").read()
form = urllib.parse.urlencode({{"password": {password!r}, "csrf": "a&b<c"}})
reply = send("POST", "/login", form, **{{"Content-Type": "application/x-www-form-urlencoded"}})
cookie = reply.headers["Set-Cookie"].partition(";")[0]
note = json.load(send("POST", "/notes", json.dumps({{"text": os.environ["ID"]}}), Cookie=cookie))
send("GET", f"/notes/{{note['id']}}", Cookie=cookie).read()
"""
PERSON = """#!{python}
import sys
from playwright.sync_api import sync_playwright
profile, *options, start_page = sys.argv[1:]
with sync_playwright() as playwright:
    browser = playwright.chromium.launch_persistent_context(
        profile.partition("=")[2], executable_path="/usr/bin/chromium", args=options
    )
    page = browser.new_page()
    page.goto(start_page)
    page.goto(page.get_attribute("a", "href"))
    page.fill("[name=password]", {password!r})
    page.click("button")
    page.set_input_files("[name=f]", {{"name": "a.txt", "mimeType": "text/plain", "buffer": b"Lisbon"}})
    page.click("button")
    page.wait_for_selector("text=Lisbon")
    browser.close()
"""
"""Stands in for a person at a Chromium, which gets the options that straybit gives."""


@pytest.fixture
def environment():
    return {}


@pytest.fixture
def port(project, environment):
    """The published port of a running application, which has a description."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    library = Path(notebook.__file__).read_text().partition("if __name__")[0]
    source = f"{library}ADDRESS = 'http://localhost:{port}'{WITH_PAGES}".replace("$", "$$")
    web = python(source, ports=[f"127.0.0.1:{port}:8000"], environment=environment)
    project.write({"web": web}, networks={})
    project.description.parent.mkdir()
    project.description.write_text("x-straybit-for: ../compose.yaml\nx-straybit:\n  copy: true\n")
    project.run("docker compose up --detach")
    yield port

    project.run(f"curl -s --noproxy '*' localhost:{port}/witness")
    log = project.run("docker compose logs --no-log-prefix")
    assert log.splitlines() == ["request /witness"]
    assert not leftovers(project)


def assert_kept(project, output):
    visit = (project.description.parent / "visit.yaml").read_text()
    assert "VISIT_PASSWORD, to what you sent as `password` in POST /login" in output
    assert "p&ss" not in visit + output
    assert "  visits: [visit.yaml]\n" in project.description.read_text()
    return visit


def test_a_command_reaches_only_the_copy(project, port):
    """Its visit then works in the visitor."""
    (project.folder / "use.py").write_text(SCRIPT.format(port=port, password=notebook.PASSWORD))
    assert_kept(project, project.run("straybit record -- python use.py"))
    password = shlex.quote(notebook.PASSWORD)
    assert "proven" in project.run(f"env VISIT_PASSWORD={password} straybit prove")


def test_a_browser_reaches_only_the_copy(project, port):
    """The form of the login names the original's address."""
    person = project.folder / "person"
    person.write_text(PERSON.format(python=sys.executable, password=notebook.PASSWORD))
    person.chmod(0o755)
    output = project.run(f"straybit record --browser={person} </dev/null")
    assert "content: '{{ID}}'" in assert_kept(project, output)


@pytest.mark.parametrize("environment", [{"FAILS_AT_FIRST": "20"}])
def test_a_copy_is_only_used_once_its_pages_answer(project, port):
    """It listens at once, but its first replies are errors."""
    with project.description.open("a") as description:
        description.write("  callers: {web: {get: 8000/login}}\n")
    (project.folder / "use.py").write_text(SCRIPT.format(port=port, password=notebook.PASSWORD))
    assert_kept(project, project.run("straybit record -- python use.py"))
