"""Record the failures that name a remedy, so that `make test` holds their causes."""

from drafted_suite import expect_verdicts

from ..recordings import PYTEST
from .run import keep_recordings, slow_down


def expect_failures(project, folder, patterns, *options):
    """Do what `expect_verdicts` does. `folder` is as for `run_live`."""
    description = project.description.read_text()
    slow_down(project)
    output = expect_verdicts(project, patterns, *options, command=f"{PYTEST} chaos-tests")
    project.description.write_text(description)

    keep_recordings(project.folder / "report", folder)
    return output
