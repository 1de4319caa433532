"""Ask a node of RabbitMQ for the depths of the user's queues. Reading a message would take it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import ServerError
from straybit.stores.own_data.contents import (
    UNSHARDED,
    Contents,
    MissingDatasetError,
    Parts,
)
from straybit.stores.rabbitmq.status import COUNT_QUERY, QUORUM_TIMEOUT_MS
from straybit.stores.rabbitmq.survey import TRANSIENT, USERS_QUEUES

# The usual statistics of a quorum queue are seconds old. Of a stream, only its existence counts.
_STATES = """
Has = fun (Queue, Rule) -> rabbit_policy:get(Rule, Queue) /= undefined
  orelse lists:keymember(<<"x-", Rule/binary>>, 1, amqqueue:get_arguments(Queue)) end,
Ask = fun
  (rabbit_classic_queue, Process) when node(Process) == node() ->
    {ok, [{_, Total}, {_, Persistent}, {_, Consumers}]} =
      gen_server2:call(Process, {info, [messages, messages_persistent, consumers]}, Timeout),
    #{depth => Total, transient => Total - Persistent, consumers => Consumers,
      process => erlang:phash2({os:getpid(), erlang:system_info(creation), Process})};
  (rabbit_quorum_queue, {Group, _}) ->
    case whereis(Group) /= undefined andalso ra:consistent_query({Group, node()}, Count, Timeout) of
      {ok, Total, {_, Leader}} when Leader == node() -> #{depth => Total};
      {ok, _, _} -> elsewhere;
      false -> elsewhere
    end;
  (rabbit_classic_queue, _) -> elsewhere;
  (_, _) -> #{}
end,
[[Vhost, Name, Has(Queue, <<"message-ttl">>),
  try Ask(amqqueue:get_type(Queue), amqqueue:get_pid(Queue)) catch _:_ -> silent end]
  || {Vhost, Name, Queue} <- Queues]
"""


class QueueDepths:
    """Asks once for all queues, since each question runs a command in the container."""

    def __init__(self, evaluate: Callable[[str], Any]) -> None:
        variables = f"{USERS_QUEUES}, {COUNT_QUERY}, Timeout = {QUORUM_TIMEOUT_MS}"
        rows = evaluate(f"{variables}, {_STATES}")
        self._states = {(vhost, name): (has_ttl, state) for vhost, name, has_ttl, state in rows}
        self.taken: set[str] = set()

    def take(self, dataset: Dataset) -> Parts:
        """Only a queue's leader knows its depth."""
        self.taken.add(dataset.name)
        vhost, name = dataset.path
        if (vhost, name) not in self._states:
            raise MissingDatasetError
        has_ttl, state = self._states[vhost, name]
        if state == "silent":
            raise ServerError("the queue does not answer")
        if state == "elsewhere":
            return {}
        is_transient = bool(state.get("transient")) or dataset.volatility == TRANSIENT
        # Any message may have a TTL of its own, so only a queue that a restart empties is judged.
        is_idle = dataset.volatility and not (has_ttl or state.get("consumers"))
        contents = Contents(
            size=state.get("depth"),
            is_volatile=is_transient and dataset.copies == 1,
            lifetime=state.get("process"),
            other_writer="" if is_idle else "a consumer or a TTL",
        )
        return {UNSHARDED: contents}
