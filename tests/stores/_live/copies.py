"""Show that the copy of a running store has its data on every node, and survives a fault."""

from drafted_suite import expect_verdicts
from drafting import ROLL, prepare
from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_fixed

from .containers import Container, NoAnswer

_TEST = """

def test_the_copy_has_the_data(cluster):
    for node in {nodes!r}:
        assert "19.99" in cluster.exec(node, {read!r})
"""

_patiently = Retrying(
    retry=retry_if_exception_type((NoAnswer, AssertionError)),
    stop=stop_after_delay(300),
    wait=wait_fixed(0.5),
    reraise=True,
)


def expect_data_in_copy(project, store, nodes, *, write, read):
    """`write` stores 19.99 in the first node, and `read` prints it. Both are words of a program."""
    project.start(prepare(project, store))
    containers = [Container(project.name, node) for node in nodes]
    _patiently(containers[0].run, *write)

    def require_value():
        assert all(b"19.99" in container.run(*read) for container in containers)

    _patiently(require_value)
    assert "Replace these words" not in project.init()
    project.tests.write_text(project.tests.read_text() + _TEST.format(nodes=nodes, read=read))

    output = expect_verdicts(project, {ROLL: "passed", "test_the_copy_has_the_data": "passed"})

    assert "Your data is not tested" not in output
    require_value()
    return output
