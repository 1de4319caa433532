"""`straybit record`: use a copy of the application once, and let every test do the same."""

from __future__ import annotations

import itertools
import os
import secrets
import select
import shlex
import shutil
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path

import click

from straybit.backends.containers.engine import find_engine
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.cli._project import find_project
from straybit.disk import replace_file
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.recording.browser import (
    describe_own_browser,
    find_browser,
    open_browser,
)
from straybit.targets.compose.recording.choice import Attempt
from straybit.targets.compose.recording.exchanges import RecordingError
from straybit.targets.compose.recording.learning.learner import Candidate, learn
from straybit.targets.compose.recording.listing import VISITS, with_visit
from straybit.targets.compose.recording.proxy import RecordingProxy
from straybit.targets.compose.recording.recorder import Recorder
from straybit.targets.compose.session import read_description
from straybit.targets.compose.writes.proof import Proof
from straybit_faults.client import ProxyError

POLL_INTERVAL_S = 0.2
NO_BROWSER = "none"


@click.command("record", context_settings={"allow_interspersed_args": False})
@click.argument("script", nargs=-1, type=click.UNPROCESSED, metavar="[-- COMMAND...]")
@click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False),
    help="The folder that `init` has written. Default: chaos-tests.",
)
@click.option("--name", metavar="NAME", help="Call the file visit-NAME.yaml.")
@click.option(
    "--browser",
    metavar="PROGRAM",
    help=f"A browser with Chromium's options, or `{NO_BROWSER}` to open one yourself.",
)
@click.option(
    "--host",
    "hosts",
    multiple=True,
    metavar="NAME",
    help="A name under which your browser knows the application, besides localhost.",
)
def command(
    script: tuple[str, ...],
    folder: Path | None,
    name: str | None,
    browser: str | None,
    hosts: tuple[str, ...],
) -> None:
    """Record one visit to a copy of the application, which every test then repeats.

    straybit opens a browser in which the application's address leads to the copy. Log in, save or
    upload one thing, and look at it. Or let COMMAND do that: its localhost is the copy.

    straybit keeps the requests that are needed, and proves them on a new copy. It writes them to
    visit.yaml beside the description. Passwords become variables. Your own containers are only
    read. If the visit cannot be learned or proved, the exit code is 2.
    """
    project = find_project(folder, ())
    if not project.is_described:
        raise click.UsageError(
            f"There is no {project.description}. Run `straybit init` first, or name its --folder."
        )
    _check_arguments(script, browser, hosts)
    path = _choose_path(project.folder, name)

    with one_line(ProxyError), closing(find_engine()) as engine, closing(CopyStarters()) as copies:
        application = Application(engine, [str(project.description)])
        recorder = Recorder(
            application=application,
            description=read_description(application, Description(), say),
            copies=copies,
            word=f"stray{secrets.token_hex(3)}",
            names=[host.lower() for host in hosts],
            say=say,
        )
        if script:
            recording = recorder.record(partial(_run_script, recorder, script))
        else:
            recording = recorder.record(partial(_browse, browser or find_browser(), recorder.word))

        variables = application.read_variables()
        candidates = learn(recording, suggested=recorder.word, variables=variables)
        first = next(candidates)
        say(f"Recorded {len(recording.exchanges):,} requests. Proving the visit on a new copy.")
        draft = path.with_suffix(".draft.yaml")
        attempt = recorder.prove(itertools.chain([first], candidates), draft)
        if not isinstance(attempt.result, Proof):
            raise RecordingError(_keep_draft(attempt, draft))
        replace_file(path, attempt.text.encode())
        click.echo(f"Wrote {path}")
        _add_to_description(project.description, path.name)
    _summarize(attempt.candidate, attempt.result, variables)
    folder_word = f" {shlex.quote(str(folder))}" if folder else ""
    click.echo(f"Run the tests:\n  straybit test{folder_word}")


def _check_arguments(script: Sequence[str], browser: str | None, hosts: Sequence[str]) -> None:
    if script and browser:
        raise click.UsageError("Give either --browser or a command.")
    program = script[0] if script else browser
    if program not in (None, NO_BROWSER) and not shutil.which(str(program)):
        advice = " For a line of the shell, use: -- bash -c 'LINE'" if script else ""
        name = gate.quote(str(program).partition(" ")[0])
        raise click.UsageError(f"{name} is not a program that can be run.{advice}")
    if any(set(host) & set(":/@") for host in hosts):
        raise click.UsageError("--host takes only a name, such as wiki.example.test.")


def _choose_path(folder: Path, name: str | None) -> Path:
    """Never replace a visit, since the user may have edited it."""
    if name is None:
        numbered = (folder / f"visit-{number}.yaml" for number in itertools.count(2))
        paths = itertools.chain([folder / "visit.yaml"], numbered)
        return next(path for path in paths if not os.path.lexists(path))
    if not name.replace("-", "").replace("_", "").isalnum():
        raise click.UsageError("--name takes letters, digits, `-` and `_`.")
    if os.path.lexists(path := folder / f"visit-{name}.yaml"):
        raise click.UsageError(f"{path} exists. Delete it, or give another --name.")
    return path


# -- the visit -------------------------------------------------------------------------------------


def _run_script(recorder: Recorder, script: Sequence[str], proxy: RecordingProxy) -> None:
    say("Running the command. Its localhost is the copy.")
    recorder.run(script, proxy)
    say("")  # its output may not end with a line break


def _browse(program: str | None, word: str, proxy: RecordingProxy) -> None:
    has_browser = program not in (None, NO_BROWSER)
    if program is None:
        say("Found no Chromium, Chrome, Edge or Brave. --browser names one.")
    for line in () if has_browser else describe_own_browser(proxy):
        say(line)
    say("Only that browser reaches the copy. Follow the link on its first page, and then:")
    say("  1. Log in.")
    say(f"  2. Save or upload one thing. If you type a text, use this word in it: {word}")
    say("  3. Open a page that shows it. For an upload, open the file itself.")
    say(f"Then press Enter here{', or close the browser' if has_browser else ''}.")
    if not has_browser:
        sys.stdin.readline()
        return
    with open_browser(str(program), proxy) as process:
        sources = [sys.stdin]
        while process.poll() is None:
            if select.select(sources, [], [], POLL_INTERVAL_S)[0]:
                if sys.stdin.readline():
                    return
                sources = []  # there is no terminal, so only the browser can end the visit
        if process.returncode and not proxy.recording().exchanges:
            raise RecordingError(
                f"{program} has exited with {process.returncode}. It needs a screen, and does not "
                f"run as root. Use --browser={NO_BROWSER}, or record a command."
            )


# -- the result ------------------------------------------------------------------------------------


def _keep_draft(attempt: Attempt, draft: Path) -> str:
    """Write the candidate that got furthest, and return why it has failed."""
    replace_file(draft, attempt.text.encode())
    sentences = [f"The visit is not kept. {attempt.result}"]
    sentences.append(
        "The proof runs on a new copy, which lacks what you have set up during the recording, "
        "such as an account. Add that to your own application first, or with `prepare`."
    )
    sentences.append(
        f"Record it again. Or edit {draft}, add that to `{VISITS}`, and run `straybit prove`."
    )
    return " ".join(sentences)


def _add_to_description(description: Path, name: str) -> None:
    text = description.read_bytes().decode(errors="surrogateescape")
    if (edited := with_visit(text, name)) is None:
        click.echo(f"Add it to `{VISITS}` under {KEY} in {description}.")
    elif edited != text:
        replace_file(description, edited.encode(errors="surrogateescape"))
        click.echo(f"Added it to `{VISITS}` in {description}")


def _summarize(candidate: Candidate, proof: Proof, variables: Mapping[str, str]) -> None:
    effect = "replaces what is there" if candidate.visit.edits else "adds something"
    lines = [
        f"Each write {effect}, with an id in {candidate.stores_id_in}.",
        f"{proof.writes} writes were read back, with {candidate.visit.read[-1].send}",
    ]
    if candidate.ignores_upload:
        lines.append("The uploaded file is not read back. To test it, open it while you record.")
    if unset := [one for one in candidate.secrets if one.variable not in variables]:
        lines.append("Set this in your shell, or in a `.env` beside the compose file (not in git):")
        lines += [f"  {secret.variable}, to what you sent as {secret.origin}" for secret in unset]
        if len(unset) > 1:
            lines.append("If one of these is no secret, you can write it into the visit instead.")
    for line in lines:
        click.echo(gate.quote(line))
