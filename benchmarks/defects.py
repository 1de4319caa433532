"""Small defects to plant in Python source: each changes one thing, and the module still compiles.

No I/O.
What only people read is left alone:
annotations, docstrings, f-strings, what an exception is raised with,
and arguments that explain a record. So is how long something waits, since tests do not time.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator

import msgspec

Change = tuple[int, int, bytes]
"""From byte, to byte, and what stands there instead."""

COMPARISONS = {
    ast.Lt: ("<", "<="),
    ast.LtE: ("<=", "<"),
    ast.Gt: (">", ">="),
    ast.GtE: (">=", ">"),
    ast.Eq: ("==", "!="),
    ast.NotEq: ("!=", "=="),
    ast.In: ("in", "not in"),
    ast.NotIn: ("not in", "in"),
    ast.Is: ("is", "is not"),
    ast.IsNot: ("is not", "is"),
}
OPERATORS = {
    ast.Add: ("+", "-"),
    ast.Sub: ("-", "+"),
    ast.Mult: ("*", "/"),
    ast.Div: ("/", "*"),
    ast.FloorDiv: ("//", "/"),
    ast.BitAnd: ("&", "|"),
    ast.BitOr: ("|", "&"),
}
TWINS = {"any": "all", "all": "any", "min": "max", "max": "min"}
EMPTY = {
    "bool": ("True", "False"),
    "str": ('""',),
    "dict": ("{}",),
    "tuple": ("()",),
    "list": ("[]",),
}
"""What a function may return instead, by its annotation."""
IDLE = {"detail", "note", "title", "what", "why", "daemon", "strict", "usedforsecurity"}
"""Arguments that only people read, or that make a difference only after another mistake."""


class Defect(msgspec.Struct, frozen=True):
    """`before` and `after` are the line it begins in, as it stands and with the defect.

    `source` is the whole module.
    `lines` are where a test must have been to notice, the best first:
    the expression, its statement, its function.
    """

    path: str
    line: int
    before: str
    after: str
    source: bytes
    lines: tuple[tuple[int, ...], ...]

    def __str__(self) -> str:
        """Return the defect as equivalent.txt lists it."""
        return f"`{self.path}`: `{self.before}` → `{self.after}`"


def defects_in(path: str, source: bytes) -> Iterator[Defect]:
    """Every defect that can be planted in this module, in the order of its lines."""
    planter = _Planter(source)
    planter.visit(ast.parse(source))
    lines = source.splitlines()
    for (start, end, text), where in planter.found:
        changed = source[:start] + text + source[end:]
        number = source.count(b"\n", 0, start)
        after = changed.splitlines()[number].strip().decode()
        yield Defect(path, number + 1, lines[number].strip().decode(), after, changed, where)


class _Planter(ast.NodeVisitor):
    def __init__(self, source: bytes) -> None:
        self.source = source
        self.found: list[tuple[Change, tuple[tuple[int, ...], ...]]] = []
        self._starts = [0, *(at.end() for at in re.finditer(b"\n", source))]
        self._statements: list[ast.stmt] = []
        self._functions: list[ast.FunctionDef | ast.AsyncFunctionDef] = []
        self._uses: dict[str, set[int]] = {}

    # -- where -------------------------------------------------------------------------------------

    def _span(self, node: ast.expr | ast.stmt) -> tuple[int, int]:
        assert node.end_lineno is not None
        assert node.end_col_offset is not None
        return self._starts[node.lineno - 1] + node.col_offset, self._starts[
            node.end_lineno - 1
        ] + node.end_col_offset

    def _add(self, start: int, end: int, text: str, node: ast.expr | ast.stmt) -> None:
        nodes = [node, *self._statements[-1:]]
        where = [tuple(range(n.lineno, (n.end_lineno or n.lineno) + 1)) for n in nodes]
        if self._functions:
            body = self._functions[-1].body
            where.append(tuple(range(body[0].lineno, (body[-1].end_lineno or 0) + 1)))
        elif isinstance(self._statements[0], ast.Assign) and isinstance(
            self._statements[0].targets[0], ast.Name
        ):
            where = [tuple(sorted(self._uses.get(self._statements[0].targets[0].id, ())))]
        self.found.append(((start, end, text.encode()), tuple(where)))

    def _replace(self, node: ast.expr | ast.stmt, text: str) -> None:
        start, end = self._span(node)
        if self.source[start:end] != text.encode():
            self._add(start, end, text, node)

    def _between(self, left: ast.expr, right: ast.expr, old: str, new: str) -> None:
        """Another operator between two expressions, whatever parentheses stand there."""
        start, end = self._span(left)[1], self._span(right)[0]
        text = self.source[start:end].decode()
        self._add(start, end, text.replace(old, new, 1), right)

    # -- what is left alone ------------------------------------------------------------------------

    def visit_Module(self, node: ast.Module) -> None:
        for function in ast.walk(node):
            if isinstance(function, ast.FunctionDef | ast.Lambda):
                for name in ast.walk(function):
                    if isinstance(name, ast.Name):
                        self._uses.setdefault(name.id, set()).add(name.lineno)
        self.generic_visit(node)

    def visit_JoinedStr(self, _: ast.JoinedStr) -> None:
        """Skip f-strings, which are only text for people."""

    def visit_AnnAssign(self, node: ast.AnnAssign) -> None:
        self._all([node.value] if node.value and not _waits(ast.unparse(node.target)) else [])

    def visit_keyword(self, node: ast.keyword) -> None:
        if node.arg not in IDLE and not (
            _waits(node.arg or "") and isinstance(node.value, ast.Constant)
        ):
            self.visit(node.value)

    def visit(self, node: ast.AST) -> None:
        """Keep track of the statement, and leave alone what decides nothing."""
        match node:
            case (
                ast.Assign(targets=[ast.Name(id="__all__")])
                | ast.If(test=ast.Name(id="TYPE_CHECKING"))
            ):
                return
            case (
                ast.Assign(value=ast.Call(func=ast.Name(id="TypeVar")))
                | ast.Expr(value=ast.Constant())
                | ast.Import()
                | ast.ImportFrom()
            ):
                return
            case ast.Assign(targets=[ast.Name(id=name)]) if _waits(name) and not self._functions:
                return
            case ast.stmt():
                self._statements.append(node)
                super().visit(node)
                self._statements.pop()
            case _:
                super().visit(node)

    def _all(self, parts: Iterable[ast.AST]) -> None:
        for part in parts:
            self.visit(part)

    # -- statements --------------------------------------------------------------------------------

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> None:
        self._functions.append(node)
        places, named = [*node.args.posonlyargs, *node.args.args], node.args.kwonlyargs
        last = zip(reversed(places), reversed(node.args.defaults), strict=False)
        defaults = [*last, *zip(named, node.args.kw_defaults, strict=True)]
        self._all(
            [default for argument, default in defaults if default and not _waits(argument.arg)]
        )
        self._all(node.body)
        self._functions.pop()

    visit_AsyncFunctionDef = visit_FunctionDef  # noqa: N815

    def visit_ClassDef(self, node: ast.ClassDef) -> None:
        self._all(node.body)

    def visit_Expr(self, node: ast.Expr) -> None:
        self._replace(node, "pass")
        self.generic_visit(node)

    def visit_AugAssign(self, node: ast.AugAssign) -> None:
        self._replace(node, "pass")
        self.generic_visit(node)

    def visit_Assign(self, node: ast.Assign) -> None:
        inside = self._functions and self._functions[-1].name != "__init__"
        if inside and isinstance(node.targets[0], ast.Attribute | ast.Subscript):
            self._replace(node, "pass")
        self.visit(node.value)

    def visit_Raise(self, node: ast.Raise) -> None:
        self._replace(node, "pass")

    def visit_Continue(self, node: ast.Continue) -> None:
        self._replace(node, "break")

    def visit_Break(self, node: ast.Break) -> None:
        self._replace(node, "pass")

    def visit_If(self, node: ast.If) -> None:
        self._condition(node.test)
        self.generic_visit(node)

    def visit_Return(self, node: ast.Return) -> None:
        if node.value is None or isinstance(node.value, ast.Constant):
            return
        annotation = (
            ast.unparse(self._functions[-1].returns or ast.Constant(None))
            if self._functions
            else ""
        )
        for text in EMPTY.get(
            re.split(r"\W", annotation)[0], ("None",) if annotation.endswith("| None") else ()
        ):
            self._replace(node.value, text)
        self.visit(node.value)

    # -- expressions -------------------------------------------------------------------------------

    def _condition(self, test: ast.expr) -> None:
        if not any(isinstance(part, ast.NamedExpr) for part in ast.walk(test)):
            self._replace(test, "True")
            self._replace(test, "False")

    def visit_IfExp(self, node: ast.IfExp) -> None:
        self._condition(node.test)
        self.generic_visit(node)

    def visit_comprehension(self, node: ast.comprehension) -> None:
        for test in node.ifs:
            self._condition(test)
        self.generic_visit(node)

    def visit_Compare(self, node: ast.Compare) -> None:
        values = [node.left, *node.comparators]
        for left, operator, right in zip(values, node.ops, node.comparators, strict=False):
            self._between(left, right, *COMPARISONS[type(operator)])
        self.generic_visit(node)

    def visit_BoolOp(self, node: ast.BoolOp) -> None:
        names = ("and", "or") if isinstance(node.op, ast.And) else ("or", "and")
        for left, right in zip(node.values, node.values[1:], strict=False):
            self._between(left, right, *names)
        self.generic_visit(node)

    def visit_BinOp(self, node: ast.BinOp) -> None:
        texts = (ast.Constant, ast.JoinedStr, ast.List, ast.Tuple)
        words = any(
            isinstance(n, texts) and not isinstance(getattr(n, "value", ""), int | float)
            for n in _sides(node)
        )
        if type(node.op) in OPERATORS and not words and self._functions:
            self._between(node.left, node.right, *OPERATORS[type(node.op)])
        self.generic_visit(node)

    def visit_UnaryOp(self, node: ast.UnaryOp) -> None:
        if isinstance(node.op, ast.Not):
            start = self._span(node)[0]
            self._add(start, start + len("not"), "", node)
        self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> None:
        match node.func:
            case ast.Name(id=name) if name in TWINS:
                self._replace(node.func, TWINS[name])
            case ast.Name(id="round"):
                self.visit(node.args[0])
                return
        for keyword in (
            node.keywords if isinstance(node.func, ast.Name) and node.func.id[0].isupper() else ()
        ):
            if (
                keyword.arg
                and keyword.arg not in IDLE
                and not isinstance(keyword.value, ast.Constant | ast.JoinedStr)
            ):
                start, end = (
                    self._span(keyword.value)[0] - len(keyword.arg) - 1,
                    self._span(keyword.value)[1],
                )
                if self.source[start:end].startswith(keyword.arg.encode()):
                    comma = re.match(rb"\s*,?", self.source[end:])
                    self._add(start, end + (comma.end() if comma else 0), "", keyword.value)
        self.generic_visit(node)

    def visit_Constant(self, node: ast.Constant) -> None:
        if isinstance(node.value, bool):
            self._replace(node, str(not node.value))
        elif isinstance(node.value, int | float):
            self._replace(node, str(node.value + 1))


def _waits(name: str) -> bool:
    """Return whether this is a duration or a timeout."""
    return name.lower().endswith(("_s", "timeout"))


def _sides(node: ast.BinOp) -> Iterator[ast.expr]:
    for side in (node.left, node.right):
        if isinstance(side, ast.BinOp):
            yield from _sides(side)
        else:
            yield side
