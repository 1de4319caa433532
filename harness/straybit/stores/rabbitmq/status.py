"""What AMQP cannot ask a node of RabbitMQ: its peers and limits, and a queue's leader and length.

Theory of operation.
The management plugin is optional, and its counts, like those of `list_queues`, are seconds old.
So the node evaluates an expression. `rabbitmqctl eval` can always send that,
but starts a virtual machine each time. Erlang's small `erl_call` is tried first.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from straybit.chaos.workload.connections.limits import Limit, Unit
from straybit.stores.driver import ServerError
from straybit.stores.node import StoreNode

COMMAND_TIMEOUT_S = 10.0
QUORUM_TIMEOUT_MS = 1500

_ERL_CALL = """
PATH=$PATH:$(dirname "$(readlink -f "$(command -v erl)")")
port=${RABBITMQ_DIST_PORT:-$((${RABBITMQ_NODE_PORT:-5672} + 20000))}
printf '%s\\n' "$expression" | erl_call -e -R -timeout 5 -address "127.0.0.1:$port" \
    ${RABBITMQ_ERLANG_COOKIE:+-c "$RABBITMQ_ERLANG_COOKIE"}
"""
_RABBITMQCTL = 'rabbitmqctl eval "$expression"'
_working_commands: WeakKeyDictionary[StoreNode[Any], str] = WeakKeyDictionary()
"""A node logs an error for each call with the wrong cookie, so a failed way is not tried again."""

# Before 3.12, `list_members` was called `all`. Only Mnesia stays split after a partition.
_NODE = """
Members = try rabbit_nodes:list_members() catch error:undef -> rabbit_nodes:all() end,
Split = try rabbit_node_monitor:partitions() catch error:undef -> [] end,
Reached = [Node || Node <- [node() | nodes()] -- Split, lists:member(Node, Members)],
Alarms = [Node || {{resource_limit, _, Node}, _} <- rabbit_alarm:get_alarms(), Node == node()],
Stalled = [Group ||
  {ok, Queue} <- [rabbit_amqqueue:lookup(Name)],
  {Group, _} <- [amqqueue:get_pid(Queue)],
  #{nodes := Replicas} <- [amqqueue:get_type_state(Queue)],
  lists:member(node(), if is_map(Replicas) -> maps:keys(Replicas); true -> Replicas end),
  whereis(Group) == undefined
    orelse not lists:member(ets:lookup_element(ra_state, Group, 2), [leader, follower])],
{answer, length(Members), length(Reached), length(Alarms), length(Stalled)}
"""
COUNT_QUERY = """
Count = case application:get_key(ra, vsn) of
  {ok, Version} when Version < "3" -> fun rabbit_fifo:query_messages_total/1;
  _ -> {rabbit_fifo, query_messages_total, []}
end"""
# Only a leader that a majority still follows answers a consistent query.
# Mnesia hides a classic queue from `lookup` while its node is down.
_QUEUE = """
case rabbit_amqqueue:lookup(Name) of
  {error, not_found} ->
    case rabbit_amqqueue:not_found_or_absent_dirty(Name) of
      not_found -> {answer, missing};
      _ -> {problem, the_node_of_the_queue_is_down}
    end;
  {ok, Queue} ->
    case amqqueue:get_pid(Queue) of
      {Group, _} = LastLeader ->
        Member = case whereis(Group) of undefined -> LastLeader; _ -> {Group, node()} end,
        case ra:consistent_query(Member, Count, Timeout) of
          {ok, Total, {_, Leader}} when is_integer(Total) -> {answer, Leader == node(), Total};
          _ -> {problem, the_queue_has_no_leader}
        end;
      Process ->
        case catch gen_server2:call(Process, {info, [messages]}, Timeout) of
          {ok, [{messages, Total}]} -> {answer, node(Process) == node(), Total};
          _ -> {problem, the_queue_does_not_answer}
        end
    end
end
"""
# A number that is not known is 0. Of several policies, the strictest counts, whichever applies.
_LIMITS = """
{resource, Vhost, queue, Queue} = Name,
Number = fun (Value) when is_integer(Value) -> Value; (_) -> 0 end,
Rules = [Rule ||
  Policy <- rabbit_policy:list(Vhost) ++ rabbit_policy:list_op(Vhost),
  proplists:get_value('apply-to', Policy) /= <<"exchanges">>,
  re:run(Queue, proplists:get_value(pattern, Policy)) /= nomatch,
  Rule <- rabbit_data_coercion:to_proplist(proplists:get_value(definition, Policy))],
Least = fun (Key) -> Number(lists:min([none | proplists:get_all_values(Key, Rules)])) end,
{answer, Number(vm_memory_monitor:get_memory_limit()), vm_memory_monitor:get_process_memory(),
  Number(rabbit_disk_monitor:get_disk_free_limit()), Number(rabbit_disk_monitor:get_disk_free()),
  Least(<<"max-length">>), Least(<<"max-length-bytes">>)}
"""
_SAVE_NAMES = """
#{names := #{directory_rev := Table}} = ra_system:fetch(quorum_queues),
rpc:multicall(dets, sync, [Table], Timeout),
{answer, saved}
"""
_RESULT = re.compile(r"\{(answer|problem),([\w\s,]+)\}")


class NodeStatus(NamedTuple):
    """What one node says about itself."""

    members: int
    reached: int
    """The members of the cluster that it works with, including itself."""
    alarms: int
    stalled_replicas: int
    """1 if it should have a replica of the queue, which neither leads nor follows."""


class QueueStatus(NamedTuple):
    """`messages` includes those that a consumer has got, and not acknowledged."""

    is_led_here: bool
    messages: int


def node_status(node: StoreNode[Any], queue: str, *, vhost: str) -> NodeStatus:
    """Ask a node about itself. The queue need not exist. Raises OSError."""
    return NodeStatus(*map(int, _evaluate(node, _variables(queue, vhost) + _NODE)))


def node_limits(node: StoreNode[Any], queue: str, *, vhost: str) -> Iterator[Limit]:
    """Yield the alarms that would block all publishers, and a queue's limits. Raises OSError."""
    numbers = map(int, _evaluate(node, _variables(queue, vhost) + _LIMITS))
    max_memory, memory, min_free_disk, free_disk, max_length, max_bytes = numbers
    if max_memory:
        yield Limit("vm_memory_high_watermark", max_memory, memory)
    if free_disk:
        yield Limit.with_free("disk_free_limit", free_disk - min_free_disk)
    if max_length:
        yield Limit("a policy's max-length", max_length, 0, Unit.MESSAGES)
    if max_bytes:
        yield Limit("a policy's max-length-bytes", max_bytes, 0)


def queue_status(node: StoreNode[Any], queue: str, *, vhost: str) -> QueueStatus | None:
    """Ask a queue's leader through a node. None means that the node knows no such queue.

    Raises OSError.
    """
    fields = _evaluate(node, f"{_variables(queue, vhost)}{COUNT_QUERY},{_QUEUE}")
    if fields == ["missing"]:
        return None
    is_led_here, messages = fields
    return QueueStatus(is_led_here == "true", int(messages))


def save_queue_names(node: StoreNode[Any]) -> None:
    """Let all nodes save the names of their quorum queues now, and not on a timer. Raises OSError.

    A node that is killed before that forgets its replica of a new queue. An application's queues
    are older, so that would be a failure which only straybit's queue has.
    """
    _evaluate(node, f"Timeout = {QUORUM_TIMEOUT_MS}, {_SAVE_NAMES}")


def evaluate_json(node: StoreNode[Any], expression: str) -> Any:  # noqa: ANN401 - JSON
    """Return the value of an Erlang expression. It travels as bytes, which no tool reformats."""
    text = f"iolist_to_binary(rabbit_json:encode(begin {expression} end))"
    fields = _evaluate(node, f"list_to_tuple([answer | binary_to_list({text})])")
    return json.loads(bytes(map(int, fields)))


def _variables(queue: str, vhost: str) -> str:
    name = f"rabbit_misc:r({binary_of(vhost)}, queue, {binary_of(queue)})"
    return f"Name = {name}, Timeout = {QUORUM_TIMEOUT_MS},"


def binary_of(text: str) -> str:
    """Return the Erlang literal of any text."""
    return f"<<{','.join(map(str, text.encode()))}>>"


def _evaluate(node: StoreNode[Any], body: str) -> list[str]:
    """Return the fields of the tuple `{answer, ...}` that some Erlang code returns."""
    expression = f"""
        try rabbit:is_running() andalso begin {body} end of
          false -> {{problem, the_node_is_starting_or_stopping}};
          Result -> Result
        catch
          error:undef -> {{problem, straybit_does_not_support_this_version}};
          _:_ -> {{problem, the_node_cannot_tell_its_status}}
        end."""
    kind, text = _run(node, " ".join(expression.split())).groups()
    if kind == "problem":
        raise ServerError(text.strip().replace("_", " "))
    return [field.strip() for field in text.split(",")]


def _run(node: StoreNode[Any], expression: str) -> re.Match[str]:
    known = _working_commands.get(node)
    for command in [known] if known else [_ERL_CALL, _RABBITMQCTL]:
        script = f"expression={shlex.quote(expression)}\n{command}"
        try:
            output = node.execute(script, COMMAND_TIMEOUT_S)
        except OSError as error:
            output = str(error)
            continue
        if result := _RESULT.search(output):
            _working_commands[node] = command
            return result
    raise OSError(f"its command-line tools do not reach it: {output.strip()}")
