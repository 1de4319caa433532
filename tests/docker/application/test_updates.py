"""The rehearsal of the next `up`, as a user runs it. Docker alone is the witness."""

import json
import re

import pytest
from drafting import with_images
from small_applications import POLICY, POSTGRES, RUN_SQL, SERVE, WEB, python

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

TESTS = """
from straybit import DownAndUp

def test_update(cluster):
    cluster.rehearse_update()

def test_way_back(cluster):
    cluster.rehearse_update(must_go_back=True)

def test_down_and_up(cluster):
    with cluster.trial(DownAndUp()) as trial:
        pass
    trial.expect_recovered()
"""
NOTES = f"""
import os, sqlite3, urllib.parse
def run(statement, *values):
    with sqlite3.connect(os.environ["FOLDER"] + "/notes.db") as db:
        return db.execute(statement, values).fetchall()
os.makedirs(os.environ["FOLDER"], exist_ok=True)
run("create table if not exists notes (text)")
schema = int(os.environ["SCHEMA"])
assert run("pragma user_version")[0][0] <= schema, "the database is too new"
run(f"pragma user_version = {{schema}}")
table = os.environ.get("TABLE", "notes")
if table != "notes":
    run(f"create table if not exists {{table}} as select * from notes")
    run("drop table notes")
def answer(request):
    if text := urllib.parse.unquote(request.path[1:]):
        run(f"insert into {{table}} values (?)", text)
    texts = [text for text, in run(f"select text from {{table}}")]
    return len(texts) if "COUNTS" in os.environ else "<br>".join(texts)
{SERVE}"""
GET = "import urllib.request as u; print(u.urlopen('http://127.0.0.1:8000/{}').read().decode())"
HEALTHY = {"test": "bash -c '</dev/tcp/127.0.0.1/8000'", "interval": "0.5s", "retries": 100}
DESCRIPTION = {"callers": {"web": WEB}, "own_data": {"web": {}}}


@pytest.fixture
def build(project):
    """A function that builds the notes with some variables, and returns the name of that image."""
    names = set()

    def build(tag, **variables):
        variables = {"FOLDER": "/data", "SCHEMA": 1, **variables}
        lines = ["FROM python:3.12-slim", *(f"ENV {key}={one}" for key, one in variables.items())]
        (project.folder / "Dockerfile").write_text("\n".join(lines))
        name = f"{project.name}.test/notes:{tag}"
        project.run(f"docker build --quiet --tag {name} --tag {name}-{len(names)} .")
        names.update([name, f"{name}-{len(names)}"])
        return name

    yield build
    project.run("docker compose down --volumes --timeout=0")
    project.run(f"docker rmi {' '.join(names)}")


def notes(image, **settings):
    settings = {"volumes": ["data:/data"], "healthcheck": HEALTHY, **POLICY, **settings}
    return {**python(NOTES, **settings), "image": image}


def write(project, services, volumes=("data",), **keys):
    described = {"x-straybit": {**DESCRIPTION, **keys}}
    project.write(services, volumes={name: {} for name in volumes}, **described)
    (project.folder / "test_it.py").write_text(TESTS)


def shown(project, note=""):
    return project.run(f'docker compose exec -T web python -c "{GET.format(note)}"').strip()


def use(project, services):
    write(project, services)
    project.run("docker compose up --wait")
    assert shown(project, "a-first-note") == "a-first-note"


def run(project, tests, options=""):
    """Return the output in one line, and the status of each of these tests."""
    options += f" -n0 --straybit-target=compose.yaml --straybit-report=out -k '{tests}'"
    output = project.run(f"pytest {options}", exit_codes=[0, 1])
    result = json.loads((project.folder / "out" / "result.json").read_text())
    return " ".join(output.split()), [test["status"] for test in result["tests"]]


def test_nothing_to_update_passes_and_a_missing_image_is_not_pulled(project, build):
    """The first is neither a gap nor a skip, and the second has no verdict."""
    image = build("1")
    use(project, {"web": notes(image)})
    output, statuses = run(project, "test_update")
    assert statuses == ["passed"], output
    assert "The next update: There is nothing to update" in output

    write(project, {"web": notes(image.replace(":1", ":2"))})
    output, statuses = run(project, "test_update")
    assert statuses == ["error"], output
    assert "Run `docker compose pull web`" in output
    assert "accept_gaps: [image:web]" in output


def test_a_tag_that_has_moved_to_another_folder_fails_both_tests(project, build):
    """The real `up` shows an empty application, and the rehearsal has not changed the original."""
    use(project, {"web": notes(build("latest"))})
    image = build("latest", FOLDER="/app/data")

    output, statuses = run(project, "test_update or test_down_and_up")

    assert statuses == ["failed", "failed"], output
    assert f"The next `up` gives web a newer image of {image}" in output
    assert "/app/data" in output
    assert shown(project) == "a-first-note"
    project.run("docker compose up --wait")
    assert shown(project) == ""


def test_the_way_back_is_a_fact_unless_it_is_required(project, build):
    """The old image refuses a newer database. A changed variable alone can be taken back."""
    old = build("1")
    use(project, {"web": notes(old)})
    output, statuses = run(
        project, "test_update or test_way_back", f"--straybit-update-to=web={build('2', SCHEMA=2)}"
    )
    assert statuses == ["passed", "failed"], output
    assert re.search("You cannot go back: [^.]*the database is too new", output), output
    assert "Take a backup first" in output

    write(project, {"web": notes(old, environment={"COLOUR": "blue"})})
    output, statuses = run(project, "test_way_back")
    assert statuses == ["passed"], output
    assert "gives web another value of COLOUR" in output
    assert "You can go back" in output


def test_an_old_image_that_starts_beside_moved_data_is_no_way_back(project, build):
    """It makes its old table again, and its page shows no value that could be missed."""
    write(project, {"web": notes(build("latest", COUNTS=1))})
    project.run("docker compose up --wait")
    assert shown(project, "a-first-note") == "1"
    build("latest", COUNTS=1, TABLE="posts")

    output, statuses = run(project, "test_update")

    assert statuses == ["passed"], output
    assert "It is not shown that you can go back" in output
    assert "has taken data out of /data/notes.db:notes" in output


def test_a_volume_that_was_renamed_is_named(project, build):
    """The copy begins with the volume that the container has."""
    image = build("1")
    use(project, {"web": notes(image)})
    write(project, {"web": notes(image, volumes=["other:/data"])}, volumes=["other"])
    try:
        output, statuses = run(project, "test_update")
        assert statuses == ["failed"], output
        assert f"web has the volume {project.name}_data at /data" in output
    finally:
        write(project, {"web": notes(image)})


def test_a_new_job_runs_and_its_failure_fails_the_update(project, build):
    """Nothing depends on it, so `up` itself succeeds."""
    image = build("1")
    use(project, {"web": notes(image)})
    web = notes(image, ports=["127.0.0.1::8000"])
    write(project, {"web": web, "migrate": python("exit(3)")})

    output, statuses = run(project, "test_update")

    assert statuses == ["failed"], output
    assert "gives web another setting, such as a port" in output
    assert "the job migrate exited with status 3" in output


def test_the_base_of_a_pull_request_is_started_used_and_updated(project):
    """Both sides are built, and only the tests of an update run."""
    web = notes("", build=".")
    del web["image"]
    write(project, {"web": web}, prepare="curl -fs web:8000/a-first-note")
    dockerfile = project.folder / "Dockerfile"
    dockerfile.write_text("FROM python:3.12-slim\nENV FOLDER=/data SCHEMA=1")
    git = "git -c user.name=test -c user.email=test@example.test"
    for command in ("init", "add .", "commit --message=base", "tag base"):
        project.run(f"{git} {command}")
    dockerfile.write_text("FROM python:3.12-slim\nENV FOLDER=/app/data SCHEMA=1")
    try:
        output, statuses = run(project, "not way_back", "--straybit-update-from=base")
    finally:
        images = f"straybit-{project.name}-web:before straybit-{project.name}-web:after"
        project.run(f"docker rmi {images}", exit_codes=[0, 1])

    assert statuses == ["failed"], output
    assert "/app/data" in output
    assert project.run("git status --short --untracked-files=no") == " M Dockerfile\n"


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ({}, "which has started empty in /var/lib/postgresql/18/docker, and ignores the data"),
        ({"PGDATA": "/var/lib/postgresql/15/main"}, "which does not start on the data"),
    ],
    ids=["ignores", "refuses"],
)
def test_a_store_of_another_major_version_is_the_cause(project, settings, cause):
    """Its caller is not blamed."""
    source = f"{RUN_SQL}\nanswer = lambda _: run('select from notes')\n{SERVE}"
    after_db = {"depends_on": {"db": {"condition": "service_healthy"}}}
    db = {**POSTGRES, "environment": {**POSTGRES["environment"], **settings}}
    services = {"db": db, "web": python(source, **after_db, **POLICY)}
    keys = {"stores": {"db": {"kind": "postgres", "user": "postgres"}}, "own_data": {}}
    write(project, services, **keys)
    project.run("docker compose up --wait")
    project.run(
        "docker compose exec -T db psql -U postgres -c \"create table notes as select 'a note'\""
    )

    option = with_images("--straybit-update-to=db=straybit-store:postgres")
    output, statuses = run(project, "test_update", option)

    assert statuses == ["failed"], output
    assert f"db now runs PostgreSQL 18.6, {cause} of version 15" in output
    assert "keep `image: " in output
    assert "cause: web" not in output
