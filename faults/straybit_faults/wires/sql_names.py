"""The statements in an SQL text, and the columns that their literals and parameters belong to.

This is not a parser. It reads the tokens once and keeps one scope for each open parenthesis,
so it takes linear time and accepts any text, also one that is cut off.
`standard` selects PostgreSQL's rules for quotes and parameters instead of MySQL's.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache

import msgspec

COMMENT = rb"--[^\n]*|/\*.*?(?:\*/|\Z)"
ESCAPED_TEXT = rb"[^'\\]*(?:(?:''|\\.)[^'\\]*)*"
STANDARD_TEXT = rb"(?<=\bE')%s|[^']*(?:''[^']*)*" % ESCAPED_TEXT
"""Patterns for what stands between two single quotes."""

DATA_VERBS = "SELECT|INSERT|REPLACE|UPDATE|DELETE|MERGE|VALUES|WITH|CALL|EXECUTE|NOTIFY"
"""The first words of statements whose literals are data."""

MAX_NAME = 64
"""Maximum length of a column's name in bytes, as in MySQL; PostgreSQL allows 63."""

_FLAGS = re.IGNORECASE | re.DOTALL
_WORD = rb"[a-z_\x80-\xff][\w$\x80-\xff]*"
_QUOTED = {
    True: (
        rb"(?P<comment>%s)|'(?P<text>%s)(?:'|\\?\Z)" % (COMMENT, STANDARD_TEXT)
        + rb'|"(?P<quoted>[^"]*)"?'
        + rb"|(?P<body>(?P<tag>\$(?:[a-z_]\w{,62})?\$).*?(?:(?P=tag)|\Z))"
    ),
    False: (
        rb"(?P<comment>%s|#[^\n]*)|'(?P<text>%s)(?:'|\\?\Z)" % (COMMENT, ESCAPED_TEXT)
        + rb'|`(?P<quoted>[^`]*)`?|"(?P<ansi>[^"\\]*(?:\\.[^"\\]*)*)"?'
    ),
}
_PARAMETER = {True: rb"\$\d{1,5}", False: rb"\?"}
_TOKEN = {
    standard: re.compile(
        rb"%s|(?P<parameter>%s)|(?P<number>\d[\w.]*)|(?P<word>%s)"
        rb"|(?P<sign>::|->>?|=>|[<>!]=|<>|[^\s\w])" % (quoted, _PARAMETER[standard], _WORD),
        _FLAGS,
    )
    for standard, quoted in _QUOTED.items()
}
_SEMICOLON = {
    standard: re.compile(rb"\$(?<=\w\$)[\w$]*|%s|(?P<end>;)" % quoted, _FLAGS)
    for standard, quoted in _QUOTED.items()
}
_BLANK = rb"(?>\s+|%s)*+" % COMMENT
_WITH_DATA = re.compile(rb"%s(?:%s)\b" % (_BLANK, DATA_VERBS.encode()), _FLAGS)
_DEFINITION = re.compile(rb"%s(?:CREATE|ALTER)\b" % _BLANK, _FLAGS)
_BLOCK = {
    True: re.compile(rb"\bBEGIN\s+ATOMIC\b|\bRULE\b", _FLAGS),
    False: re.compile(rb"\bBEGIN\b", _FLAGS),
}
"""Matches the start of a stored program whose statements are not in quotes."""


def find_data_statements(sql: bytes, *, standard: bool) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each statement whose literals are data.

    If the first one has data, all count: stored baselines know literals by their numbers.
    """
    begins_with_data = _WITH_DATA.match(sql)
    for start, stop in _split(sql, standard):
        if begins_with_data or _WITH_DATA.match(sql, start, stop):
            yield start, stop
        elif _DEFINITION.match(sql, start, stop) and _BLOCK[standard].search(sql, start, stop):
            return


def _split(sql: bytes, standard: bool) -> Iterator[tuple[int, int]]:
    start = 0
    if b";" in sql:
        for match in _SEMICOLON[standard].finditer(sql):
            if match.lastgroup == "end":
                yield start, match.start()
                start = match.end()
    yield start, len(sql)


def split_into_words(sql: bytes, *, standard: bool) -> Iterator[Iterator[str]]:
    """Yield the tokens of each statement, in capitals and without comments."""
    for start, stop in _split(sql, standard):
        tokens = _TOKEN[standard].finditer(sql, start, stop)
        yield (
            token[0].upper().decode("latin-1") for token in tokens if token.lastgroup != "comment"
        )


def keywords_and_names(sql: bytes, *, standard: bool) -> frozenset[bytes]:
    """Return the words of a statement, without literals, parameters and comments."""
    tokens = _TOKEN[standard].finditer(sql)
    return frozenset(token[0] for token in tokens if token.lastgroup in ("word", "quoted"))


def without_literals(sql: bytes, *, standard: bool) -> bytes:
    """Return a statement in one line, without comments, and with `?` for each literal."""

    def general(token: re.Match[bytes]) -> bytes:
        if token.lastgroup == "comment":
            return b" "
        return token[0] if token.lastgroup in ("word", "quoted", "sign", "parameter") else b"?"

    return b" ".join(_TOKEN[standard].sub(general, sql).split())


def name_literals(sql: bytes, start: int, stop: int, *, standard: bool) -> dict[int, str]:
    """Return the names that one statement gives its literals, by the offsets of their content."""
    names = {}
    for token, name in _Namer(sql).read(start, stop, standard):
        if name and token.lastgroup in ("text", "number"):
            names[token.start(token.lastgroup)] = name
    return names


@lru_cache(maxsize=256)
def name_parameters(sql: bytes, *, standard: bool) -> Mapping[str, str]:
    """Return the names that a statement gives its parameters, such as `{"param2": "price"}`."""
    names: dict[str, str] = {}
    count = 0
    for token, name in _Namer(sql).read(0, len(sql), standard):
        if token.lastgroup == "parameter":
            count += 1
            number = int(token[0][1:]) if standard else count
            if name:
                names.setdefault(f"param{number}", name)
    return names


def _words(text: str) -> frozenset[bytes]:
    return frozenset(text.encode().split())


_COMPARISONS = _words("= <> != < <= > >= => LIKE ILIKE IN BETWEEN")
_CLAUSES = _words(
    "SELECT FROM WHERE SET ON USING JOIN GROUP HAVING ORDER RETURNING UNION EXCEPT INTERSECT FOR"
)
_CONNECTIVES = _words("AND OR WHEN ESCAPE")
_SIZED_TYPES = _words("NUMERIC DECIMAL VARCHAR VARYING CHAR CHARACTER")
_ARGUMENTS = {b"SET_CONFIG": ("set_config",) * 3, b"PG_NOTIFY": ("channel", "payload")}
_OFFSET_FIRST = re.compile(rb"\s*+(?:\d++|\?)\s*+,")
"""Matches the rest of MySQL's `LIMIT offset, count`."""
_ROWS_FOLLOW = re.compile(rb"\s*+(?:\*\s*+FROM\s++UNNEST\b|p0\b)", _FLAGS)
"""Matches the SELECT with which Django and SQLAlchemy pass many rows to an INSERT unchanged."""
_PLAIN = re.compile(r"[\w$-]+")


class _Scope(msgspec.Struct):
    """A statement, a CASE, or what stands in parentheses.

    `name` is the name of the next value, and `outer` that of the whole expression.
    If the scope is a list of values, `items` has their names, and `index` counts the commas.
    `rows` has the columns of the rows that follow VALUES.
    """

    name: str = ""
    outer: str = ""
    items: Sequence[str] = ()
    index: int = 0
    rows: Sequence[str] = ()
    is_case: bool = False
    in_between: bool = False

    def begin_list(self, items: Sequence[str]) -> None:
        self.items = items
        self.index = 0
        self.outer = ""
        self.name = items[0] if items else ""

    def next_item(self) -> None:
        self.index += 1
        self.name = self.items[self.index] if self.index < len(self.items) else self.outer


class _Namer:
    """Follows the tokens of one statement."""

    def __init__(self, sql: bytes) -> None:
        self._sql = sql
        self._scopes = [_Scope()]
        self._previous = b""  # the last keyword or sign, in capitals
        self._operand = ""  # the column in front of a comparison
        self._awaits_columns = False  # between INSERT and its list of columns
        self._is_listing = False  # within that list
        self._columns: list[str] = []  # that list, until its values begin

    def read(self, start: int, stop: int, standard: bool) -> Iterator[tuple[re.Match[bytes], str]]:
        """Yield each literal and parameter with its name, which may be empty."""
        for token in _TOKEN[standard].finditer(self._sql, start, stop):
            kind = token.lastgroup or ""
            if kind == "comment":
                continue
            key = b"?"
            if kind == "sign":
                key = token[0]
                self._sign(key)
            elif kind == "word" and self._previous not in (b".", b"::"):
                key = token[0].upper()
                self._word(key, token)
            elif kind in ("word", "quoted", "ansi"):
                key = token[0].upper() if kind == "word" else key
                self._identifier(token[kind])
            else:
                self._operand = ""
                yield token, self._scopes[-1].name
            self._previous = key

    def _identifier(self, text: bytes) -> None:
        if self._previous == b"::":  # a type
            return
        name = text.decode(errors="replace") if len(text) <= MAX_NAME else ""
        self._operand = name if _PLAIN.fullmatch(name) else ""

    def _sign(self, sign: bytes) -> None:
        scope = self._scopes[-1]
        if self._is_listing and sign in (b",", b")"):
            self._columns.append(self._operand)
            self._is_listing = sign == b","
        if sign == b",":
            scope.next_item()
            self._operand = ""
        elif sign in (b"(", b"["):
            self._scopes.append(self._open(scope))
            self._operand = ""
        elif sign in (b")", b"]") and len(self._scopes) > 1:
            self._scopes.pop()
            if scope.index:  # `lower(a) = 1` is about a, but `(a, b) = (1, 2)` is not about b
                self._operand = ""
        elif sign in _COMPARISONS:
            scope.name = self._operand

    def _open(self, around: _Scope) -> _Scope:
        """Return the scope that a parenthesis begins."""
        scope = _Scope()
        if self._awaits_columns:
            self._awaits_columns = False
            self._is_listing = True
            self._columns = []
        elif around.rows:
            scope.begin_list(around.rows)
        elif self._previous in _ARGUMENTS:
            scope.begin_list(_ARGUMENTS[self._previous])
        elif self._previous not in _SIZED_TYPES:
            scope.name = scope.outer = around.name
        return scope

    def _word(self, word: bytes, token: re.Match[bytes]) -> None:
        scope = self._scopes[-1]
        if word in _COMPARISONS:
            scope.name = self._operand
            scope.in_between = word == b"BETWEEN"
        elif word != b"NOT":
            # Many keywords are also valid names, such as `value` and `offset`.
            self._identifier(token[0])
            if word == b"SELECT" or not self._is_listing:
                self._clause(word, token.end())
                self._condition(word)

    def _clause(self, word: bytes, end: int) -> None:
        """Handle a word that may begin another part of the statement."""
        scope = self._scopes[-1]
        if word == b"INSERT" or (word == b"REPLACE" and not self._previous):
            self._awaits_columns = True
        elif word in (b"VALUES", b"VALUE", b"UNNEST"):
            scope.rows = self._take_columns()
        elif word == b"SELECT" and not _ROWS_FOLLOW.match(self._sql, end):
            scope.begin_list(self._take_columns())
        elif word in _CLAUSES:
            self._awaits_columns = False
            scope.rows = ()
            scope.begin_list(())
        elif word == b"LIMIT" and _OFFSET_FIRST.match(self._sql, end):
            scope.begin_list(("OFFSET", "LIMIT"))
        elif word == b"LIMIT" or (word in (b"FIRST", b"NEXT") and self._previous == b"FETCH"):
            scope.begin_list(("LIMIT",))
        elif word == b"OFFSET" and self._previous not in (b",", b"(", b"SELECT"):
            scope.begin_list(("OFFSET",))
        elif word == b"NOTIFY" and not self._previous:
            scope.begin_list(("channel", "payload"))

    def _take_columns(self) -> Sequence[str]:
        columns, self._columns = self._columns, []
        self._awaits_columns = self._is_listing = False
        return columns

    def _condition(self, word: bytes) -> None:
        """Handle a word that may join or choose expressions."""
        scope = self._scopes[-1]
        if word == b"AND" and scope.in_between:
            scope.in_between = False
        elif word in _CONNECTIVES:
            scope.name = self._operand = ""
        elif word == b"CASE":
            self._scopes.append(_Scope(outer=scope.name, is_case=True))
        elif word in (b"THEN", b"ELSE"):
            scope.name = scope.outer
        elif word == b"END" and scope.is_case:
            self._scopes.pop()
            self._operand = ""
