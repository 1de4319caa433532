"""Ask a node of RabbitMQ for the depths of the user's queues. Reading a message would take it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import ServerError
from straybit.stores.own_data.contents import (
    UNSHARDED,
    Contents,
    Edits,
    MissingDatasetError,
    Parts,
)
from straybit.stores.rabbitmq.status import COUNT_QUERY, QUORUM_TIMEOUT_MS
from straybit.stores.rabbitmq.survey import TRANSIENT, USERS_QUEUES

# The usual statistics of a quorum queue are seconds old. Of a stream, only its existence counts.
# A classic queue's rate of egress is above zero once a client or an expiry has taken a message.
# A purge leaves it at zero.
_STATES = """
Has = fun (Queue, Rule) -> rabbit_policy:get(Rule, Queue) /= undefined
  orelse lists:keymember(<<"x-", Rule/binary>>, 1, amqqueue:get_arguments(Queue)) end,
Ask = fun
  (rabbit_classic_queue, Process, _) when node(Process) == node() ->
    Question = {info, [messages, messages_persistent, consumers, backing_queue_status]},
    {ok, [{_, Total}, {_, Persistent}, {_, Consumers}, {_, Status}]} =
      gen_server2:call(Process, Question, Timeout),
    #{depth => Total, transient => Total - Persistent,
      is_consumed => Consumers > 0 orelse proplists:get_value(avg_egress_rate, Status, 0) > 0,
      process => erlang:phash2({os:getpid(), erlang:system_info(creation), Process})};
  (rabbit_quorum_queue, {Group, _}, Queue) ->
    case whereis(Group) /= undefined andalso ra:consistent_query({Group, node()}, Count, Timeout) of
      {ok, Total, {_, Leader}} when Leader == node() ->
        #{depth => Total, is_consumed => rabbit_amqqueue:consumers(Queue) /= []};
      {ok, _, _} -> elsewhere;
      false -> elsewhere
    end;
  (rabbit_classic_queue, _, _) -> elsewhere;
  (_, _, _) -> #{}
end,
Taken = try lists:sum([Value
  || {Labels, Counters} <- maps:to_list(rabbit_global_counters:overview()),
  string:find(io_lib:format("~w", [Labels]), "rabbit_quorum_queue") /= nomatch,
  {Counter, Value} <- maps:to_list(Counters),
  lists:member(Counter, [messages_dead_lettered_expired_total,
    messages_delivered_get_manual_ack_total, messages_delivered_get_auto_ack_total])])
catch _:_ -> 0 end,
[Taken, [[Vhost, Name, Has(Queue, <<"message-ttl">>),
  try Ask(amqqueue:get_type(Queue), amqqueue:get_pid(Queue), Queue) catch _:_ -> silent end]
  || {Vhost, Name, Queue} <- Queues]]
"""


class QueueDepths:
    """Asks once for all queues, since each question runs a command in the container."""

    def __init__(self, evaluate: Callable[[str], Any]) -> None:
        variables = f"{USERS_QUEUES}, {COUNT_QUERY}, Timeout = {QUORUM_TIMEOUT_MS}"
        self._taken_from_quorums, rows = evaluate(f"{variables}, {_STATES}")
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
        contents = Contents(
            size=state.get("depth"),
            is_volatile=is_transient and dataset.copies == 1,
            lifetime=state.get("process"),
            other_writer="a consumer or a TTL" if has_ttl or state.get("is_consumed") else "",
        )
        return {UNSHARDED: contents}

    def count_edits(self, dataset: Dataset) -> Edits:
        """See `EditCounter`. A node counts the expiries and the gets of all quorum queues."""
        is_quorum = dataset.settings["queue_type"] == "quorum"
        return Edits(consumed=self._taken_from_quorums if is_quorum else 0)
