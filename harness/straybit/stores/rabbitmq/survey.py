"""The survey of RabbitMQ."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from straybit.chaos.history.survey import Dataset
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
# In this order, the weakest come first. Before 4.0, a policy can give a classic queue mirrors.
_QUEUES = """
Count = fun (Nodes) when is_map(Nodes) -> map_size(Nodes); (Nodes) -> length(Nodes) end,
Copies = fun (Queue) -> case amqqueue:get_type_state(Queue) of
  #{nodes := Nodes} -> Count(Nodes);
  _ -> try 1 + length(amqqueue:get_slave_pids(Queue)) catch _:_ -> 1 end
end end,
lists:sublist(lists:sort([
  [amqqueue:is_durable(Queue), Copies(Queue), atom_to_binary(amqqueue:get_type(Queue)), Vhost, Name]
  || Queue <- rabbit_amqqueue:list(),
  {resource, Vhost, queue, Name} <- [amqqueue:get_name(Queue)],
  string:prefix(Name, Own) == nomatch,
  amqqueue:get_exclusive_owner(Queue) == none,
  not amqqueue:is_auto_delete(Queue),
  not lists:keymember(<<"x-expires">>, 1, amqqueue:get_arguments(Queue)),
  rabbit_policy:get(<<"expires">>, Queue) == undefined]), Most)
"""


@dataclass
class RabbitSurveyor(Surveyor):
    """`evaluate` returns the value of an Erlang expression."""

    evaluate: Callable[[str], Any]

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
        queues = self.evaluate(f'Own = "{OWN_PREFIX}", Most = {MAX_DATASETS + 1}, {_QUEUES}')
        for is_durable, copies, module, vhost, name in queues:
            yield Dataset(
                "queue",
                name if vhost == "/" else f"{vhost}/{name}",
                volatility="" if is_durable else "is transient",
                copies=copies,
                settings={"queue_type": module.removeprefix("rabbit_").removesuffix("_queue")},
            )
