"""A patch fits in with the file as its author has written it, or says why it cannot."""

import codecs
from textwrap import dedent

import pytest

from straybit.causes.changes import (
    Dependency,
    HostName,
    InitProcess,
    NamedVolume,
    PinnedImage,
    RestartPolicy,
    StoreFlag,
    Tmpfs,
)
from straybit.targets.compose.patching.patch import patch_files

RESTART = RestartPolicy("web")
VOLUME = NamedVolume("web", "/data", "web-data")
ADOPTED = NamedVolume("web", "/data", "web-data", existing="0a1b")
FROM_TMPFS = NamedVolume("web", "/data", "web-data", replaces_tmpfs=True)
WAITS = Dependency("web", "db", "service_healthy")
FOLLOWS = Dependency("web", "db", "service_started", restarts=True)
AOF = StoreFlag("web", ("--appendonly", "yes"), ("redis-server",))
FSYNC = StoreFlag("web", ("-c", "fsync=on"), ("postgres",))
BINLOG = StoreFlag("web", ("--sync_binlog=1",), ("mysqld",))

# Each text has a column for `+` and `-`, as in a diff.
EDITS = {
    "comments stay with their keys": (
        [RESTART, VOLUME],
        """
         services:
           web:  # ours
             # pinned
             image: web:1  # for now
             ports:
               - 80:80
               # - 443:443
        +    restart: unless-stopped
        +    volumes: ["web-data:/data"]

           # the database
           db:
             image: db
        +
        +volumes:
        +  web-data:
        """,
    ),
    "four spaces, and lists without indentation": (
        [ADOPTED],
        """
         volumes:
             logs:
        +    web-data:
        +        external: true
        +        name: "0a1b"
         services:
             "web":
                 build: .
                 volumes:
                 - type: volume
                   source: logs
                   target: /logs
        +        - web-data:/data
                 init: true
        """,
    ),
    "flow style": (
        [RESTART, VOLUME],
        """
         services:
        -  web: {image: web, volumes: [logs:/logs], }
        -volumes: {logs: }
        +  web: {image: web, volumes: [logs:/logs, "web-data:/data"], restart: unless-stopped, }
        +volumes: {logs: , web-data: null }
        """,
    ),
    "JSON": (
        [InitProcess("web")],
        """
         {"services": {"web": {
        -  "image": "web"
        +  "image": "web", init: true
         }}}
        """,
    ),
    "empty keys": (
        [VOLUME],
        """
         services:
           web:
             image: web
        -    volumes:  # none yet
        +    volumes: ["web-data:/data"]  # none yet
         volumes:
        +  web-data:
         # the end
        """,
    ),
    "empty brackets": (
        [VOLUME],
        """
         services:
           web:
             image: web
        -    volumes: []
        -volumes: {}
        +    volumes: ["web-data:/data"]
        +volumes: {web-data: null}
        """,
    ),
    "a block of text at the end": (
        [RESTART],
        """
         ---
         services:
           web:
             image: web
             command: |
               # no comment
               serve
        +    restart: unless-stopped

         ...
        """,
    ),
    "values that are there": (
        [RESTART, PinnedImage("web", "postgres:12"), HostName("web", "12e345678901")],
        """
         services:
           web:
        -    restart: "no"  # why?
        -    image: 'postgres:${TAG}'
        +    restart: unless-stopped  # why?
        +    image: postgres:12
        +    hostname: "12e345678901"
        """,
    ),
    "a key of its own overrides a merged one": (
        [RESTART],
        """
         x-common: &common
           restart: "no"
           image: web
         services:
           web:
             <<: *common
        +    restart: unless-stopped
           worker: *common
        """,
    ),
    "a policy beside extends": (
        [RESTART],
        """
         services:
           web:
             extends: {file: common.yaml, service: web}
        +    restart: unless-stopped
        """,
    ),
    "an anonymous volume": (
        [ADOPTED],
        """
         services:
           web:
             image: web
             volumes:
        -      - /data/  # uploads
        +      - web-data:/data  # uploads
        +volumes:
        +  web-data:
        +    external: true
        +    name: "0a1b"
        """,
    ),
    "an anonymous volume in the long form": (
        [VOLUME],
        """
         services:
           web:
             image: web
             volumes:
               - type: volume
                 target: /data
        +        source: web-data
        +volumes:
        +  web-data:
        """,
    ),
    "the only tmpfs": (
        [FROM_TMPFS],
        """
         services:
           web:
        -    tmpfs:
        -      - /data:size=1m
             image: web
        +    volumes: ["web-data:/data"]
        +volumes:
        +  web-data:
        """,
    ),
    "one tmpfs of several": (
        [FROM_TMPFS, Tmpfs("web", "/run")],
        """
         services:
           web:
             image: web
        -    tmpfs: [/data, /tmp]
        +    tmpfs: [/tmp, /run]
        +    volumes: ["web-data:/data"]
        +volumes:
        +  web-data:
        """,
    ),
    "odd folders": (
        [NamedVolume("web", "/it's #$HOME", "a"), NamedVolume("web", "/b:ro", "b")],
        """
         services:
           web:
             image: web
             volumes:
               - ./x:/x
        +      - "a:/it's #$$HOME"
        +      - {type: volume, source: b, target: "/b:ro"}
        +volumes:
        +  a:
        +  b:
        """,
    ),
    "a list of dependencies": (
        [WAITS, FOLLOWS],
        """
         services:
           db: {image: db, healthcheck: {test: ready}}
           web:
             depends_on:
        -    - cache
        -    - db
        +      cache:
        +        condition: service_started
        +      db:
        +        condition: service_healthy
        +        restart: true
             image: web
        """,
    ),
}
COMMANDS = [
    (AOF, "redis-server --save ''  # fast", "redis-server --save '' --appendonly yes  # fast"),
    (AOF, "'--requirepass ${KEY}'", "'--requirepass ${KEY} --appendonly yes'"),
    (AOF, "redis-server --appendonly no --port 1", "redis-server --appendonly yes --port 1"),
    (AOF, ">\n      redis-server\n\n", ">\n      redis-server --appendonly yes\n\n"),
    (AOF, "[/bin/redis-server, /a.conf]", '[/bin/redis-server, /a.conf, --appendonly, "yes"]'),
    (AOF, '[--appendonly, "no"]', '[--appendonly, "yes"]'),
    (FSYNC, "postgres -c fsync=off -c ssl=off", "postgres -c fsync=on -c ssl=off"),
    (FSYNC, "[postgres, -c, ssl=off]", "[postgres, -c, ssl=off, -c, fsync=on]"),
    (BINLOG, "--log-bin --sync-binlog=0", "--log-bin --sync_binlog=1"),
]
REFUSALS = [
    (RESTART, "services: {web: &a {image: a}, worker: *a}", "shared through a YAML anchor"),
    (RESTART, "services: {worker: &a {image: a}, web: *a}", "shared through a YAML anchor"),
    (RESTART, "services: {web: &a {image: a}, worker: {<<: *a}}", "shared through a YAML anchor"),
    (VOLUME, "{x: &a {volumes: [/a]}, services: {web: {<<: *a, image: a}}}", "YAML anchor"),
    (VOLUME, "{x: &a [/a], services: {web: {image: a, volumes: *a}}}", "YAML anchor"),
    (FOLLOWS, "{x: &a [db], services: {web: {image: a, depends_on: *a}}}", "YAML anchor"),
    (RESTART, "services: {web: {image: a}, job: {extends: web}}", "job extends web"),
    (RESTART, "services: {web: {image: a}, job: {extends: {service: web}}}", "job extends web"),
    (VOLUME, "services: {a: {image: a}, web: {extends: a}}", "may inherit `volumes`"),
    (RESTART, "{include: [a.yaml], services: {web: {init: true}}}", "in an included file"),
    (RESTART, "services: {web: {image: a, restart: !reset null}}", "has `!reset`"),
    (VOLUME, "services: {web: {image: a, volumes: !override [/a]}}", "has `!override`"),
    (VOLUME, "services: {web: {image: a, volumes: ['${A:-./a}:/data:ro']}}", "another mount"),
    (VOLUME, "{services: {web: {image: a}}, volumes: {web-data: }}", "is taken"),
    (WAITS, "services: {web: {image: a}, db: {image: a}}", "needs a `healthcheck`"),
    (FOLLOWS, "services: {web: {image: a}, db: {depends_on: [web]}}", "db depends on web"),
    (FOLLOWS, "services: {web: {image: a, depends_on: [a, # why\n b]}}", "a comment"),
    (AOF, "services: {web: {image: a, command: sh -c redis-server}}", "not the server itself"),
    (AOF, "services: {web: {image: a, entrypoint: /run.sh}}", "may not pass it on"),
    (AOF, "services: {web: {image: a}}", "not the server itself"),
    (RESTART, "services: {web: {image: a}}\n---\nservices: {}", "several documents"),
    (RESTART, "services: {web: ", "cannot parse"),
    (NamedVolume("web", "/app/***", "a"), "services: {web: {image: a}}", "masked"),
]


def both_sides(text):
    lines = dedent(text).strip("\n").split("\n")
    old = "".join(f"{line[1:]}\n" for line in lines if not line.startswith("+"))
    new = "".join(f"{line[1:]}\n" for line in lines if not line.startswith("-"))
    return old.encode(), new.encode()


def patched(content, changes, **options):
    patch = patch_files({"compose.yaml": content}, changes, **options)
    assert not patch.refused
    return patch.files["compose.yaml"]


@pytest.mark.parametrize("style", EDITS)
def test_only_the_changes_are_new(style):
    """That also holds for a file as Windows saves it."""
    changes, text = EDITS[style]
    old, new = both_sides(text)
    assert patched(old, changes).decode() == new.decode()
    old, new = (codecs.BOM_UTF8 + content.replace(b"\n", b"\r\n") for content in (old, new))
    assert patched(old, changes) == new


def test_a_last_line_without_a_line_break_stays_as_it_is():
    """A line break would change the value of this block."""
    old = b"name: a\nservices:\n  web:\n    image: a\n    # note\n    command: >\n      serve"
    assert patched(old, [RESTART, VOLUME]) == (
        b"name: a\nvolumes:\n  web-data:\nservices:\n  web:\n    image: a\n"
        b'    restart: unless-stopped\n    volumes: ["web-data:/data"]\n'
        b"    # note\n    command: >\n      serve"
    )


@pytest.mark.parametrize(("flag", "old", "new"), COMMANDS)
def test_a_flag_joins_the_command(flag, old, new):
    """It takes the place of the same flag with another value."""
    text = "services:\n  web:\n    command: {}\n    image: a\n"
    assert patched(text.format(old).encode(), [flag]).decode() == text.format(new)


def test_a_new_command_keeps_that_of_the_image():
    """Its arguments may name the folder with the data."""
    image_commands = {"web": ["redis-server", "--dir", "/$data"]}
    new = patched(b"services:\n  web:\n    image: a\n", [AOF], image_commands=image_commands)
    assert new.endswith(b'command: [redis-server, --dir, "/$$data", --appendonly, "yes"]\n')


@pytest.mark.parametrize(("change", "text", "reason"), REFUSALS)
def test_a_change_that_is_not_safe_to_write_is_shown(change, text, reason):
    """The file stays as it is."""
    patch = patch_files({"compose.yaml": text.encode()}, [change])
    assert (patch.files, patch.diff, patch.written) == ({}, b"", ())
    heading, *lines = patch.describe_refused()
    assert reason in heading
    assert lines[:2] == ["    services:", "      web:"]


def test_a_refusal_leaves_the_other_changes_in_the_patch():
    """Replicas must not share a volume, but each may restart."""
    files = {"compose.yaml": b"services: {web: {image: a}}"}
    patch = patch_files(files, [VOLUME, RESTART], replicated=["web"])
    assert patch.files == {"compose.yaml": b"services: {web: {image: a, restart: unless-stopped}}"}
    assert [refusal.change for refusal in patch.refused] == [VOLUME]
    assert list(patch.describe_refused()) == [
        "Not in the patch: each replica of web needs a service of its own."
    ]


def test_a_service_that_cannot_keep_its_host_name_gets_no_change():
    """Its new container would not find the data."""
    files = {"compose.yaml": b"services: {web: {image: a, hostname: !reset null}}"}
    patch = patch_files(files, [RESTART, HostName("web", "old")])
    assert (patch.written, len(patch.refused)) == ((), 2)


def test_a_value_changes_in_the_file_where_it_counts():
    """New settings go to the file that defines the service."""
    files = {
        "compose.yaml": b"services: {web: {image: a, restart: always}}",
        "prod.yaml": b"services: {web: {restart: 'no'}, db: {image: b}}",
        "empty.yaml": b"# nothing yet\n",
    }
    assert patch_files(files, [RESTART, InitProcess("web"), InitProcess("db")]).files == {
        "compose.yaml": b"services: {web: {image: a, restart: always, init: true}}",
        "prod.yaml": b"services: {web: {restart: unless-stopped}, db: {image: b, init: true}}",
    }


def test_an_override_that_drops_the_volumes_is_noticed():
    """A volume in the first file would have no effect."""
    files = {
        "compose.yaml": b"services: {web: {image: a}}",
        "prod.yaml": b"services: {web: {volumes: !reset []}}",
    }
    [refusal] = patch_files(files, [VOLUME]).refused
    assert refusal.reason == "prod.yaml has `!reset` there"


def test_a_file_in_utf_16_is_refused():
    """Git and patch take it for binary."""
    files = {"compose.yaml": "services: {web: {image: a}}".encode("utf-16")}
    [refusal] = patch_files(files, [RESTART]).refused
    assert refusal.reason == "compose.yaml is not in UTF-8"
