"""What users implement only gains methods with a default."""

import inspect

from straybit.chaos.trial.guard import Guard
from straybit.chaos.workload.traffic import Traffic
from straybit.target import Answer, System, Target
from straybit_faults.wire import Parser, Wire


def required(protocol):
    """The methods and attributes that an object without a base class has to bring."""
    return {name for name in vars(protocol) if not name.startswith("_")}


def test_protocols_ask_for_nothing_new():
    """The protocols require only what the manual shows; other methods are optional."""
    assert required(Wire) == {"name", "kinds", "identity", "open", "reseal", "fields"}
    assert required(Parser) == {"read"}
    assert required(Traffic) == {"step", "reread"}
    assert required(Target) == {"start"}


class Shop(System):
    """A system with the two methods that the manual requires."""

    backend = None

    def steady(self):
        return ()

    def drive(self, link):
        return [Answer(request="GET /price")]


def test_a_system_needs_two_methods():
    """A system needs only `steady` and `drive`.

    The other methods have defaults, also behind the guard.
    """
    methods = {name: one for name, one in vars(System).items() if inspect.isfunction(one)}
    assert {
        name for name, one in methods.items() if "NotImplementedError" in inspect.getsource(one)
    } == {
        "steady",
        "drive",
    }
    asked = Guard(Shop())
    found = [asked.steady(), asked.reread(), asked.lost(), asked.aftershock()]
    assert [[*one] for one in found] == [[], [], [], []]
    assert (asked.state(), asked.golden(), asked.felt(None), asked.came("a:b")) == (
        {},
        {},
        None,
        "",
    )
    assert [answer.request for answer in asked.drive("a:b")] == ["GET /price"]
