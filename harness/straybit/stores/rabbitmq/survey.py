"""The survey of RabbitMQ."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.rabbitmq.status import binary_of
from straybit.stores.surveyor import (
    MAX_DATASETS,
    OWN_PREFIX,
    Setting,
    Surveyor,
)

_NODE = """
Protocol = case init:get_argument(proto_dist) of {ok, [[Name] | _]} -> Name; _ -> "inet_tcp" end,
[list_to_binary(rabbit_misc:version()), list_to_binary(Protocol)]
"""
TRANSIENT = "is transient"
USERS_QUEUES = f"""
Queues = [{{Vhost, Name, Queue}}
  || Queue <- rabbit_amqqueue:list(),
  {{resource, Vhost, queue, Name}} <- [amqqueue:get_name(Queue)],
  string:prefix(Name, "{OWN_PREFIX}") == nomatch,
  amqqueue:get_exclusive_owner(Queue) == none,
  not amqqueue:is_auto_delete(Queue),
  not lists:keymember(<<"x-expires">>, 1, amqqueue:get_arguments(Queue)),
  rabbit_policy:get(<<"expires">>, Queue) == undefined]"""
# In this order, the weakest come first. Before 4.0, a policy can give a classic queue mirrors.
_WEAKEST = """
Count = fun (Nodes) when is_map(Nodes) -> map_size(Nodes); (Nodes) -> length(Nodes) end,
Copies = fun (Queue) -> case amqqueue:get_type_state(Queue) of
  #{nodes := Nodes} -> Count(Nodes);
  _ -> try 1 + length(amqqueue:get_slave_pids(Queue)) catch _:_ -> 1 end
end end,
IsPersistent = fun (Queue) -> try
  rabbit_classic_queue = amqqueue:get_type(Queue),
  Question = {info, [messages, messages_persistent]},
  {ok, [{_, Total}, {_, Persistent}]} = gen_server2:call(amqqueue:get_pid(Queue), Question, 500),
  Total == Persistent
catch _:_ -> true end end,
lists:sublist(lists:sort([
  [amqqueue:is_durable(Queue), IsPersistent(Queue), Copies(Queue),
    atom_to_binary(amqqueue:get_type(Queue)), Vhost, Name]
  || {Vhost, Name, Queue} <- Queues]), Most)
"""
# Before 3.13, this function is missing, and few virtual hosts have a default of their own.
_DEFAULT_TYPE = """
try rabbit_data_coercion:to_binary(rabbit_vhost:default_queue_type(Vhost))
catch error:undef -> <<"classic">> end
"""


@dataclass
class RabbitSurveyor(Surveyor):
    """`evaluate` returns the value of an Erlang expression."""

    evaluate: Callable[[str], Any]
    vhost: str

    @cached_property
    def _node(self) -> dict[str, str]:
        return dict(zip(("version", "proto_dist"), self.evaluate(_NODE), strict=True))

    def version(self) -> str:
        """See Surveyor."""
        return self._node["version"]

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        yield "proto_dist", self._node["proto_dist"]

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        queues = self.evaluate(f"{USERS_QUEUES}, Most = {MAX_DATASETS + 1}, {_WEAKEST}")
        for is_durable, is_persistent, copies, module, vhost, name in queues:
            of_messages = "" if is_persistent else "has transient messages"
            yield Dataset(
                "queue",
                name if vhost == "/" else f"{vhost}/{name}",
                volatility=of_messages if is_durable else TRANSIENT,
                copies=copies,
                settings={"queue_type": _type_of(module)},
                path=(vhost, name),
            )

    def new_dataset(self) -> Dataset:
        """See Surveyor."""
        kind = _type_of(self.evaluate(f"Vhost = {binary_of(self.vhost)}, {_DEFAULT_TYPE}"))
        copies = 1 if kind == "classic" else None
        return Dataset("queue", "", copies=copies, settings={"queue_type": kind})


def _type_of(module: str) -> str:
    return module.removeprefix("rabbit_").removesuffix("_queue")
