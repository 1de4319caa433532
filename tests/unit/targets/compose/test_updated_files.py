"""An update may move the user's files, and replace those of the program."""

import os

import pytest
from migrations import Application

from straybit.targets.compose.own_data.disposal import RestartTrace

UPLOADS = ("/data/uploads/a.txt", "/data/uploads/b.txt")


@pytest.fixture
def web(tmp_path):
    """Its uploads have the same size and time, as after a restore."""
    application = Application(tmp_path)
    for path in UPLOADS:
        application.path(path).write_text(f"The upload {path} is long enough to be a blob. " * 3)
        os.utime(application.path(path), (1, 1))
    return application


def test_a_file_that_a_migration_deletes_is_lost(web):
    """Neither its neighbour nor the move of a file with the same size and time excuses that."""
    update = web.begin_update()
    web.path(UPLOADS[0]).unlink()
    (line,) = update.judge()
    assert line.startswith(
        f"your folder /data/uploads in web has lost 1 file, such as {UPLOADS[0]}"
    )

    web.path(UPLOADS[1]).rename(web.path("/data/uploads/c.txt"))
    assert update.judge() == [line]
    assert update.judge(accepted=["update:web:/data/uploads"]) == []


def test_a_file_may_move_into_a_row_and_back(web):
    """A cell has the digest of a file with its bytes."""
    content = web.path(UPLOADS[0]).read_bytes()
    update = web.begin_update()
    web.run(f"CREATE TABLE blobs (id, content); INSERT INTO blobs VALUES (1, x'{content.hex()}')")
    web.path(UPLOADS[0]).unlink()
    assert update.judge() == []

    update = web.begin_update()
    web.run("ALTER TABLE blobs DROP content")
    assert len(update.judge()) == 1
    web.path("/data/blobs/1").write_bytes(content)
    assert update.judge() == []


def test_a_file_may_not_leave_its_volume(web):
    """The next new container would lack it."""
    update = web.begin_update()
    web.is_layer_new = True
    web.path(UPLOADS[0]).rename(web.path("/app/uploads/a.txt"))
    (line,) = update.judge()
    assert line.endswith("whose bytes are now only in no volume")


def test_a_rewritten_file_is_left_to_the_user(web):
    """One that each start writes is not, as long as it keeps half its size."""
    each_start = RestartTrace(written=UPLOADS)
    update = web.begin_update()
    web.path(UPLOADS[0]).write_text("In another format. " * 10)
    assert update.judge() == [
        f"open: your folder /data/uploads in web has other bytes in 1 file, such as {UPLOADS[0]}"
    ]
    assert update.judge(trace=each_start) == []

    web.path(UPLOADS[0]).write_text("[]")
    assert len(update.judge(trace=each_start)) == 1


def test_the_files_of_the_program_may_be_replaced(web):
    """They are copies from the image, or a bundler has made them. A log may grow."""
    old = ["site.css", "site.0123456789ab.css", "site.css.gz", "staticfiles.json", "a-0123abcd.js"]
    for name in old:
        web.path(f"/data/static/{name}").write_text(f"the old {name}")
    web.path("/app/static/site.css").write_text("the old site.css")
    web.path("/data/app.log").write_text("a line")
    update = web.begin_update()

    for name in old:
        web.path(f"/data/static/{name}").unlink()
    web.path("/data/static/a-4567cdef.js").write_text("the new bundle")
    web.path("/data/app.log").write_text("a line, and another")
    assert update.judge() == []
