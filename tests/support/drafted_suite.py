"""Change a store's compose file, draft its suite, and expect verdicts of some of its tests."""

import re

from drafting import assert_verdicts, prepare, run_suite, with_images, write_certificates

"""A change that gives each node the files of `write_certificates`."""
COPIED = "passed MASKED .* outran the log, and .* got a full copy"

_OUTRUN = """\
import straybit


def outrun(cluster, fault="Kill", **limits):
    with cluster.trial(getattr(straybit, fault)(cluster.follower())) as trial:
        trial.outrun_log(**limits)
    trial.expect_recovered()
"""


class Suite:
    """The drafted suite of a store. A change is a text of its compose file, and what replaces it."""

    def __init__(self, project, store, *changes):
        self._project = project
        project.compose_file.write_text(prepare(project, store))
        if not (project.folder / "tls").exists():
            write_certificates(project.folder / "tls")
        self.change(*changes)
        self.output_of_init = project.init()

    def change(self, *changes):
        text = self._project.compose_file.read_text()
        for old, new in changes:
            assert old in text
            text = text.replace(old, new)
        self._project.compose_file.write_text(with_images(text))

    def expect(self, patterns, *options):
        return expect_verdicts(self._project, patterns, *options)


def expect_verdicts(project, patterns, *options, command="pytest chaos-tests"):
    """Run the tests that have a pattern, compare their verdicts, and return the output."""
    selection = " or ".join(patterns)
    output, verdicts = run_suite(
        project, project.folder / "report", "-k", selection, *options, command=command
    )
    print(output, verdicts)
    assert_verdicts(verdicts, patterns, output)
    return output


def remedies_in(output):
    """Return what the failures of a run say would prevent them."""
    return "\n".join(re.findall(r"To prevent it: (.*)", output))


def outrun_tests(*faults):
    """Return a module in which `test_FAULT` leaves a follower behind, for each of these faults."""
    tests = [f"def test_{fault}(cluster):\n    outrun(cluster, {fault!r})\n" for fault in faults]
    return "\n\n".join([_OUTRUN, *tests])
