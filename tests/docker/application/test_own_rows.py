"""The rows in PostgreSQL, beside an application that writes to them."""

import pytest
from small_applications import (
    POLICY,
    POSTGRES,
    RUN_SQL,
    SERVE,
    WEB,
    failure_of,
    notes_of,
    original_of,
    passes,
    python,
)

from straybit import DownAndUp, Kill, Reboot, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

TABLES = """
create table if not exists notes (id serial primary key, text text);
create table if not exists jobs (id serial primary key);
"""
SHOP = f"""{RUN_SQL}
import os
run(os.environ["AT_START"])
def answer(request):
    if request.path == "/add":
        run("insert into notes (text) values (random()); insert into jobs default values")
    return run("select from notes")
{SERVE}"""
AFTER_DB = {"depends_on": {"db": {"condition": "service_healthy"}}}
DESCRIPTION = {
    "stores": {"db": {"kind": "postgres", "check_own_data": True}},
    "callers": {"web": {**WEB, "requests": {"db": ["read"]}}},
    "own_data": {"web": {}},
    "prepare": "curl -fsS web:8000/add web:8000/add web:8000/add",
}


def shop(at_start="", **others):
    web = python(SHOP, environment={"AT_START": TABLES + at_start}, **AFTER_DB, **POLICY)
    return {"db": POSTGRES, "web": web, **others}


def test_a_job_that_recreates_a_table_is_named_beside_a_running_original(start, project):
    """The copy does not run the job at its first start, so `down` and `up` is the first time."""
    job = python(f"{RUN_SQL}run('drop table if exists notes;' + {TABLES!r})", **AFTER_DB)
    services = shop(migrate=job)
    services["web"]["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    project.write(services, volumes={"data": {}})
    project.run("docker compose up --detach")
    psql = f"{original_of(project)} exec -T db psql -U postgres -Atc"
    project.run(f"{psql} 'insert into notes (text) values (1), (2)'")

    cluster = start(services, {**DESCRIPTION, "prepare": "true"}, volumes=["data"], budget_s=8)
    message = failure_of(cluster, DownAndUp())
    assert (
        "notes has lost the 2 rows it had: at its start, migrate sends `DROP TABLE notes`"
        in message
    )
    assert 'add to stores.db:\n    exempt: ["postgres.public.notes"]' in message
    assert project.run(f"{psql} 'select count(*) from notes'").strip() == "2"


def test_the_first_start_of_the_copy_does_not_hide_a_wipe(start, project, until):
    """Its table is empty before the trial, so only the original shows what a start loses."""
    services = shop("truncate notes")
    project.write(services, volumes={"data": {}})
    project.run("docker compose up --detach")
    insert = "docker compose exec -T db psql -U postgres -c 'insert into notes (text) values (1)'"
    until(lambda: "INSERT" in project.run(insert, exit_codes=[0, 1]), 30)

    cluster = start(services, {**DESCRIPTION, "prepare": "true"}, volumes=["data"], budget_s=5)
    message = failure_of(cluster, Kill("web"))
    assert (
        "1 row it had in your own application: at its start, web sends `TRUNCATE notes`" in message
    )


def test_what_the_application_deletes_or_fills_again_is_its_own_business(start):
    """Each start works off the queue, and builds a table of countries anew."""
    at_start = """
        delete from jobs where id > 0;
        drop table if exists countries; create table countries as select 'fr' as code, now();
    """
    cluster = start(shop(at_start), DESCRIPTION, volumes=["data"])
    notes = notes_of(passes(cluster, Kill("web")))
    assert "compared 7 rows" in notes
    assert "jobs" not in notes.partition("cannot tell")[2]
    assert "a start has wiped it, and it has as many other rows now" in notes


def test_a_loss_that_nothing_explains_fails(start, project):
    """No proxy sees the deletion, and the crash takes the server's count of it."""
    cluster = start(shop(), DESCRIPTION, volumes=["data"], budget_s=12)
    with pytest.raises(TrialFailed, match="notes has lost 1 of 3 rows, which nothing explains"):
        with cluster.trial(Reboot(stores_late_s=0)):
            project.run(
                "docker compose exec db psql -U postgres -c 'delete from notes where id = 1'"
            )


def test_init_drafts_a_cache_only_if_the_application_fills_it_again(project):
    """Neither store has a volume. The counter comes back, too, but with another value."""
    source = f"""
import redis
answer = lambda _: [redis.Redis("pages").setnx("page:1", "hi"), redis.Redis("hits").incr("hits")]
{SERVE}"""
    store = {"image": "redis:7-alpine", "command": "redis-server --protected-mode no", **POLICY}
    web = python(source, environment={"A": "redis://pages", "B": "redis://hits"}, **POLICY)
    project.write({"web": web, "pages": store, "hits": store})

    output = project.init()

    assert "pages is drafted with `cache: true`" in output
    assert "loses data: pages" not in output
    assert project.description.read_text().count("\n      cache: true\n") == 1
