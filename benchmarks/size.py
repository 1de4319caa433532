"""Lines of code, without blank lines, comments and docstrings."""

from __future__ import annotations

import ast
import io
import tokenize
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parents[1]
LAYOUT = {
    tokenize.COMMENT,
    tokenize.NL,
    tokenize.NEWLINE,
    tokenize.INDENT,
    tokenize.DEDENT,
    tokenize.ENDMARKER,
}


def code_lines(source: str) -> int:
    """Count the lines that hold code."""
    strings = (node.value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Expr))
    docs = [
        node for node in strings if isinstance(node, ast.Constant) and isinstance(node.value, str)
    ]
    lines = {
        line
        for token in tokenize.generate_tokens(io.StringIO(source).readline)
        if token.type not in LAYOUT
        for line in range(token.start[0], token.end[0] + 1)
    }
    return len(
        lines - {line for node in docs for line in range(node.lineno, (node.end_lineno or 0) + 1)}
    )


def main() -> None:
    """Print a row for each folder of each package, and their sum."""
    sizes: Counter[str] = Counter()
    for path in (
        path for top in ("harness", "faults", "nodes") for path in (ROOT / top).rglob("*.py")
    ):
        sizes["/".join(path.parent.relative_to(ROOT).parts[:3])] += code_lines(path.read_text())
    for name, lines in sorted(sizes.items()):
        print(f"{lines:>7,}  {name}")
    print(f"{sizes.total():>7,}  in all")


if __name__ == "__main__":
    main()
