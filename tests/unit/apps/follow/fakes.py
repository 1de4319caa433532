"""A network and services for applications that are only functions, without sockets or processes."""

import itertools
from collections import Counter
from types import SimpleNamespace

from straybit.apps.follow.tracer import ValueTracer
from straybit.engine.capture.messages import TrafficReader
from straybit.engine.experiment.runner import Failure
from straybit.quoting.complaints import SERVICE_LOGS
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import Description
from straybit_faults.aim import places_of
from straybit_faults.identity import matches
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values.flips import message_bit, ranked_flips
from straybit_faults.wire import Direction

TICK_S = 0.00001
"""The time between two messages."""


class Network:
    """The proxies and the test command of a tracer.

    `play` is one run of the application, and gets this object.
    The methods that send a message return what its receiver gets.
    """

    def __init__(self, play):
        self.play = play
        self.ids = itertools.count(100_000)
        self.receipt = None
        self.now = 1.0
        self._numbers = itertools.count(1)
        self._passages, self._offsets, self._aim, self._hit = [], Counter(), None, None

    def send(self, link, data, direction=Direction.UP):
        self.now += TICK_S
        self._passages.append(
            TrafficEvent(
                seq=next(self._numbers),
                t=self.now,
                proxy=link,
                connection=0,
                event="data",
                direction=direction,
                data=data,
            )
        )
        got = bytearray(data)
        for byte, bit, details in self._flips_in(link, direction, data):
            got[byte] ^= 1 << bit
            offset = self._offsets[link, direction] + byte
            changed = {"offset": offset, "before": data[byte], "after": got[byte]}
            self._hit = Receipt(link=link, direction=direction, sent=self.now, **changed, **details)
        self._offsets[link, direction] += len(data)
        return bytes(got)

    def _flips_in(self, link, direction, data):
        """Yield the byte and bit that the armed toxic flips in the latest message, if any."""
        if self._aim is None or self._aim[:2] != (link, direction):
            return
        toxic, ordinals = self._aim[2:]
        if toxic.content:
            for at in places_of(toxic.content, data):
                if next(ordinals) == 0:
                    yield at + toxic.bit // 8, toxic.bit % 8, {}
            return
        message = TrafficReader().read(self._passages).messages[-1]
        if not matches(toxic.identity or "*", message.identity):
            return
        if toxic.value_aim is None:
            if next(ordinals) == 0:
                yield *divmod(message_bit(message.field(toxic.field), toxic.bit), 8), {}
            return
        for match in toxic.value_aim.select(message.data, message.leaves):
            if next(ordinals) == 0:
                flips = ranked_flips(message, match.leaf)
                flip = flips[toxic.choice % len(flips)]
                byte, bit = divmod(message_bit(message.field(match.leaf.field), flip.bit), 8)
                texts = {"was": flip.was, "became": flip.became, "refused_by": flip.refused_by}
                yield byte, bit, texts

    # -- HTTP --------------------------------------------------------------------------------------

    def request(self, link, body, target=b"/orders"):
        head = b"POST %s HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % (target, len(body))
        return self.send(link, head + body)[len(head) :]

    def reply(self, link, body=b"", status=200):
        head = b"HTTP/1.1 %d OK\r\nContent-Length: %d\r\n\r\n" % (status, len(body))
        return self.send(link, head + body, Direction.DOWN)[len(head) :]

    def post(self, link, body, target=b"/orders"):
        """Send a request that is accepted."""
        got = self.request(link, body, target)
        self.reply(link)
        return got

    def get(self, link, body):
        """Fetch a body."""
        self.send(link, b"GET /next HTTP/1.1\r\n\r\n")
        return self.reply(link, body)

    # -- Redis -------------------------------------------------------------------------------------

    def write(self, link, command, key, value):
        request = b"*3\r\n" + _bulk(command) + _bulk(key) + _bulk(value)
        got = self.send(link, request)[-len(value) - 2 : -2]
        self.send(link, b":1\r\n", Direction.DOWN)
        return got

    def read(self, link, command, key, value):
        """Fetch a value, which may be None."""
        self.send(link, b"*2\r\n" + _bulk(command) + _bulk(key))
        if value is None:
            self.send(link, b"$-1\r\n", Direction.DOWN)
            return None
        return self.send(link, _bulk(value), Direction.DOWN)[-len(value) - 2 : -2]

    def enqueue(self, value):
        """Pass a value from web through a queue to the worker."""
        queued = self.write("web:queue", b"LPUSH", b"orders", value)
        return self.read("worker:queue", b"RPOP", b"orders", queued)

    # -- what the tracer calls ---------------------------------------------------------------------

    def arm(self, like, aim):
        toxic = read_attributes("bitflip", aim, like.direction)
        self._aim = like.link, like.direction, toxic, itertools.count(-toxic.ordinal)

    def exchange(self):
        found = TrafficReader().read(self._passages)
        self.receipt = self._hit
        for sent in found.messages:
            if self._hit is not None and sent.at == self._hit.sent:
                self.receipt.message, self.receipt.identity = sent.kind, sent.identity
        self._passages, self._offsets, self._aim, self._hit = [], Counter(), None, None
        return found

    def prepare(self, subject):
        pass

    def call(self, limit_s, cut):
        returned = self.play(self)
        return returned if isinstance(returned, Failure) else None

    def state(self):
        pass

    def finish(self, limit_s, cut):
        pass


def _bulk(data):
    return b"$%d\r\n%s\r\n" % (len(data), data)


class Services(ComposeServices):
    """Containers without a `reset`.

    `lines` is the log of the worker, and `rows` what the `state` of the service `owner` prints.
    """

    def __init__(self, owner="db"):
        self.description = Description(state={owner: "print"})
        self.names = []
        self.leaving = set()
        self._covers_replicas = False
        self.lines = []
        self.rows = []
        self.exited = []
        self.restarted = []
        self.proxies = SimpleNamespace(gaps=set, aims_at_paths=True)

    def exits(self):
        return tuple(self.exited)

    def revive(self, restart=()):
        self.restarted += restart

    def complaints(self):
        lines, self.lines[:] = list(self.lines), []
        return filter(None, (SERVICE_LOGS.detect(line, "worker") for line in lines))

    def shell(self, service, command):
        return b"\n".join(self.rows).decode()


def recorded(play, services=None, *, idle_s=0.0, late_s=0.0, **limits):
    """Return a tracer that has run its test without a flip."""
    network = play if isinstance(play, Network) else Network(play)
    tracer = ValueTracer(network, network, services, idle_s=idle_s, late_s=late_s, **limits)
    tracer.record()
    return tracer


def verdicts(play, services=None, **limits):
    """Return the hops of 19.99, in words."""
    hops = recorded(play, services, **limits).follow("19.99")
    return [f"{hop.sender} {hop.receiver} {hop.verdict}" for hop in hops]
