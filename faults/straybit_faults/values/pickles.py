"""The members of a pickle. It is only read with `pickletools`, and never loaded.

A small stack machine builds the structure of the data, with members in place of its values.
"""

from __future__ import annotations

import pickletools
from collections.abc import Iterator
from dataclasses import dataclass, field

from straybit_faults.values.leaf import MAX_DEPTH, MAX_MEMBERS, LimitError, Member

MAX_OPERATIONS = 5 * MAX_MEMBERS

_PROTOCOLS = (b"\x80\x02", b"\x80\x03", b"\x80\x04", b"\x80\x05")
_VALUES = {
    "BINFLOAT": (1, "float-be"),
    "BININT": (1, "int-le"),
    "BININT1": (1, "uint-le"),
    "BININT2": (1, "uint-le"),
    "LONG1": (2, "int-le"),
    "SHORT_BINUNICODE": (2, ""),
    "BINUNICODE": (5, ""),
    "SHORT_BINBYTES": (2, ""),
    "BINBYTES": (5, ""),
    "BYTEARRAY8": (9, ""),
}
"""The size of the head and the encoding of each operation that pushes a value."""
_ADDS_ITEMS = ("APPEND", "APPENDS", "ADDITEMS", "BUILD")
_ADDS_PAIRS = ("SETITEM", "SETITEMS")


@dataclass(eq=False)
class _Node:
    """A value, or a collection whose children have their keys as names."""

    at: int
    member: Member | None = None
    key: str = ""
    """The name that this node gives to a value if it is used as a key."""
    is_list: bool = False
    children: list[tuple[str, _Node]] = field(default_factory=list)


def pickle_members(data: bytes) -> list[Member] | None:
    """Return the members of a pickle of protocol 2 or later, or None. Raises LimitError."""
    if not data.startswith(_PROTOCOLS) or not data.endswith(b"."):
        return None
    try:
        root = _build(data)
    except LimitError:
        raise
    except (ValueError, LookupError, OverflowError, DeprecationWarning):  # warnings may be errors
        return None
    return sorted(_walk(root, (), None, set(), 0), key=lambda member: member.at) or None


def _operations(data: bytes) -> Iterator[tuple[pickletools.OpcodeInfo, object, int, int]]:
    """Yield each operation but the last, with its argument, its start and its end."""
    previous = None
    for count, (operation, argument, at) in enumerate(pickletools.genops(data)):
        if count > MAX_OPERATIONS:
            raise LimitError("it has too many members")
        if previous is not None:
            yield *previous, at or 0
        previous = (operation, argument, at or 0)


def _build(data: bytes) -> _Node:
    stack: list[_Node] = []
    marks: list[int] = []
    memo: dict[object, _Node] = {}
    for operation, argument, at, end in _operations(data):
        name = operation.name
        if name in _VALUES:
            head, encoding = _VALUES[name]
            member = Member("", at + head, end - at - head, encoding)
            stack.append(_Node(at, member, key=argument if isinstance(argument, str) else ""))
        elif name == "MARK":
            marks.append(len(stack))
        elif name in ("MEMOIZE", "BINPUT", "LONG_BINPUT"):
            memo[len(memo) if name == "MEMOIZE" else argument] = stack[-1]
        elif name in ("BINGET", "LONG_BINGET"):
            stack.append(memo[argument])
        else:
            _apply(operation, at, stack, marks)
    return stack[-1]


def _apply(
    operation: pickletools.OpcodeInfo, at: int, stack: list[_Node], marks: list[int]
) -> None:
    """Take an operation's operands from the stack, and add them to a collection."""
    name = operation.name
    extends = name in _ADDS_ITEMS or name in _ADDS_PAIRS
    if pickletools.markobject in operation.stack_before:
        first = marks.pop()
    else:
        first = len(stack) - len(operation.stack_before) + extends
    operands = stack[first:]
    del stack[first:]
    if not operation.stack_after:
        return
    if not extends:
        stack.append(_Node(at, is_list=name == "EMPTY_LIST"))
    if name in _ADDS_PAIRS:
        pairs = zip(operands[::2], operands[1::2], strict=True)
        stack[-1].children += [(key.key, value) for key, value in pairs]
    elif name != "STACK_GLOBAL":  # the names of modules and classes are not data
        stack[-1].children += [("", operand) for operand in operands]


def _walk(
    node: _Node, path: tuple[str, ...], row: int | None, seen: set[_Node], depth: int
) -> Iterator[Member]:
    if depth > MAX_DEPTH:
        raise LimitError("it is nested too deeply")
    if node in seen:
        return
    seen.add(node)
    if node.member is not None:
        yield node.member._replace(name=".".join(path), row=row)
    for name, child in node.children:
        child_path = (*path, name) if name else path
        yield from _walk(child, child_path, child.at if node.is_list else row, seen, depth + 1)
