"""The first three pages of the manual are followed on examples/uploads.

The commands, edits and expected output come from the pages. Only the image of PostgreSQL and the
network differ, and each run has only one of the drafted tests, to save time.
"""

import re
from shutil import copytree

import pytest
from drafting import ROOT, with_images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200), pytest.mark.usefixtures("tries_fixes")]

QUICKSTART, WRITES, CI = "tutorial/quickstart.md", "guides/writes.md", "tutorial/ci.md"
DOWN_AND_UP = "the application survives down and up"
REBOOT = "a reboot after a power failure loses nothing"
UVX = 'uvx --from "$STRAYBIT_SOURCE" '
ADDRESS = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"


def blocks_of(page, language):
    text = (ROOT / "docs" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def assert_shown(output, shown):
    """Each line is in the output, in order. `...` stands for any text, and a number for any."""
    printed = iter(output.splitlines())
    for line in shown.splitlines():
        if line == "...":
            continue
        pattern = r"\s+".join(map(re.escape, line.split()))
        pattern = re.sub(r"\d+((,|\\\.)\d+)*", r"[\\d,.]+", pattern).replace(r"\.\.\.", ".*")
        assert any(re.search(pattern, candidate) for candidate in printed), f"{line}\n{output}"


def without_other_rows(shown, title):
    """Remove the rows of all other tests from a table."""
    return re.sub(rf"^(passed|failed)  (?!{title}).*\n", "", shown, flags=re.MULTILINE)


def apply_diff(file, diff):
    """Insert each run of added lines after the line that precedes it."""
    text = "\n" + file.read_text()
    for context, added in re.findall(r"^ (.*\n)((?:\+.*\n)+)", diff, re.MULTILINE):
        assert text.count(f"\n{context}") == 1
        lines = re.sub(r"^\+", "", added, flags=re.MULTILINE)
        text = text.replace(f"\n{context}", f"\n{context}{lines}")
    file.write_text(text.removeprefix("\n"))


def follow(project, commands, *, test="", exit_code=0):
    """Run a block of commands, and return the output of the last. pytest runs only `test`."""
    *earlier, last = commands.splitlines()
    for command in earlier:
        project.run(command)
    if test:
        last += f" -k {test.replace(' ', '_')}"
    return project.run(last, exit_codes=[exit_code])


def quickstart_commands():
    """Return its blocks to use the application, to test it, to apply the fix, and to test again."""
    _, use, first_run, last = blocks_of(QUICKSTART, "sh")
    apply, second_run = last.replace(UVX, "").splitlines()
    return use, first_run.replace(UVX, ""), apply, second_run


def start_and_upload(project, commands):
    up, upload = commands.splitlines()
    project.run(up)
    # An internal network publishes no port.
    address = project.run(f"docker inspect --format '{ADDRESS}' {project.name}-web-1").strip()
    project.run(upload.replace("localhost", f"--noproxy '*' {address}"))


@pytest.fixture
def example(project):
    """A project with the files of examples/uploads, in an internal network."""
    copytree(ROOT / "examples/uploads", project.folder, dirs_exist_ok=True)
    text = project.compose_file.read_text()
    text = re.sub(r"image: postgres:\S+", "image: straybit-store:postgres", text)
    text = text.replace("127.0.0.1:8000:", "127.0.0.1::")
    project.compose_file.write_text(with_images(text) + "networks: {default: {internal: true}}\n")
    yield project
    project.run("docker compose down --volumes --rmi=local --timeout=0")


def test_the_quickstart_goes_from_red_to_green(example):
    """`down` and `up` lose the upload, until the printed command has moved it into a volume."""
    use, first_run, apply, second_run = quickstart_commands()
    drafted, red, lost_upload, _, fix, green = blocks_of(QUICKSTART, "text")
    start_and_upload(example, use)

    output = follow(example, first_run, test=DOWN_AND_UP, exit_code=1)
    fix = re.sub(r" +restart: .*\n", "", fix).replace("all 3 tests pass", "the test passes")
    assert_shown(output, drafted + without_other_rows(red, DOWN_AND_UP) + lost_upload + fix)

    assert apply in output
    example.run(f"sh -c '{apply}'")
    assert example.run("docker compose exec -T web sh -c 'cat /app/uploads/*'") == "hello"
    output = follow(example, second_run, test=DOWN_AND_UP)
    assert_shown(output, without_other_rows(green, DOWN_AND_UP))
    assert "compared 1 file at rest" in output


def test_the_reboot_goes_from_red_to_green_in_ci(example):
    """It needs a restart policy, and with writes an fsync. The last run has commands, and no original."""
    use, first_run, apply, _ = quickstart_commands()
    _, red, _, stays_down, fix, _ = blocks_of(QUICKSTART, "text")
    start_and_upload(example, use)
    output = follow(example, f"{first_run.strip()} -k 'reboot or down_and_up'", exit_code=1)
    assert_shown(output, re.sub("passed .*\n", "", red) + stays_down + fix)
    example.run(f"sh -c '{apply}'")

    _, record, with_writes, with_fsync = blocks_of(WRITES, "sh")
    recorded, lost_writes, green = blocks_of(WRITES, "text")
    visit, by_hand = blocks_of(WRITES, "yaml")
    assert_shown(follow(example, record), recorded)
    assert visit in example.description.with_name("visit.yaml").read_text()
    assert_shown(follow(example, with_writes, exit_code=1), lost_writes)

    apply_diff(example.folder / "app.py", *blocks_of(WRITES, "diff"))
    assert_shown(follow(example, with_fsync), green)

    example.run("docker compose down --volumes --timeout=0")  # a runner has no data
    example.edit("  visits: [visit.yaml]\n", by_hand)
    with example.description.open("a") as description:
        description.write(blocks_of(CI, "yaml")[0])
    assert_shown(follow(example, blocks_of(CI, "sh")[0], test=REBOOT), green)
    assert (example.folder / "straybit-out/chaos/summary.md").exists()
