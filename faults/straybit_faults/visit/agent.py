"""The program that replays one visit in the visitor. It takes calls until its input ends."""

from __future__ import annotations

import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import msgspec

from straybit_faults.visit.protocol import Call, Result, Setup, VisitError
from straybit_faults.visit.replayer import Replayer

MAX_CALLS_AT_ONCE = 100

_SETUP = msgspec.json.Decoder(Setup)
_CALL = msgspec.json.Decoder(Call)


def perform(replayer: Replayer, call: Call) -> Result:
    """Make a call, and return its result or its error."""
    try:
        return _dispatch(replayer, call)
    except VisitError as error:
        return Result(call.number, stop=error.stop)
    except Exception as error:  # its caller would otherwise wait for it
        return Result(call.number, failure=repr(error))


def _dispatch(replayer: Replayer, call: Call) -> Result:
    match call.action:
        case "write":
            return Result(call.number, written=replayer.write(call.id))
        case "write_logged_out":
            return Result(call.number, written=replayer.write_logged_out(call.id))
        case "read":
            return Result(call.number, text=replayer.read(call.id, call.written))
        case "open_pages":
            return Result(call.number, displaced=replayer.open_pages())
        case "log_in":
            replayer.log_in()
            return Result(call.number)


def main() -> None:
    """Answer each call on standard input."""
    setup = _SETUP.decode(sys.stdin.buffer.readline())
    replayer = Replayer(setup.visit, setup.variables, via=setup.via)
    output_lock = threading.Lock()

    def answer(call: Call) -> None:
        line = msgspec.json.encode(perform(replayer, call)) + b"\n"
        with output_lock:
            sys.stdout.buffer.write(line)
            sys.stdout.buffer.flush()

    threads = ThreadPoolExecutor(MAX_CALLS_AT_ONCE)
    for line in sys.stdin.buffer:
        threads.submit(answer, _CALL.decode(line))
    os._exit(0)  # nobody waits for the requests that still hang


if __name__ == "__main__":
    main()
