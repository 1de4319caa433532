"""Of a traceback, the exception is quoted."""

import sys

import pytest

from straybit.engine.experiment.command import CommandRunner
from straybit.quoting.tracebacks import exception_in

NODE = """/app/order.js:3
    throw new Error(`price ${price} is wrong`);
    ^

TypeError [ERR_PRICE]: price 39.99 is wrong
    at order (/app/order.js:3:11)

Node.js v22.1.0"""

JAVA = """Exception in thread "main" java.io.IOException: HTTP 404
\tat shop.Errors.raise(Errors.java:3)
Caused by: java.net.SocketException: closed
\tat shop.Main.main(Main.java:9)"""


@pytest.mark.parametrize(
    ("output", "exception"),
    [
        (NODE, "TypeError [ERR_PRICE]: price 39.99 is wrong"),
        (JAVA, "java.io.IOException: HTTP 404"),
        ("Error: no traceback follows\ndone", ""),
    ],
)
def test_the_exception_of_another_language_is_found(output, exception):
    """Lines of source code and frames are skipped, even if they speak of errors."""
    assert exception_in(output.split("\n")) == exception


@pytest.mark.parametrize(
    ("program", "exception"),
    [
        ("def error():\n    raise KeyError('price')\nerror()", "KeyError: 'price'"),
        ("try:\n    1 / 0\nexcept Exception:\n    raise OSError('gone')", "OSError: gone"),
        ("raise ExceptionGroup('two', [OSError()])", "ExceptionGroup: two (1 sub-exception)"),
    ],
)
def test_a_failed_python_command_is_described_by_its_exception(tmp_path, program, exception):
    """Of chained exceptions, the last one is quoted."""
    script = tmp_path / "order.py"
    script.write_text(program)
    failure = CommandRunner([sys.executable, str(script)]).call(60, pytest.fail)
    assert failure.what.endswith(f"exit code 1: {exception}")
