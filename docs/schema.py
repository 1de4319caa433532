"""The JSON Schema of result.json, generated from the types of its records.

Run `python docs/schema.py > docs/result.schema.json` to update the file after a change.
"""

from __future__ import annotations

import sys
from typing import Any

import msgspec

from straybit.journal.records import SCHEMA
from straybit.journal.result import RunResult


def result_schema() -> dict[str, Any]:
    """Return the schema. It allows keys that it doesn't name, since later versions may add some."""
    schema = msgspec.json.schema(RunResult)
    for definition in schema["$defs"].values():
        if "properties" in definition:
            definition.pop("description", None)
        elif "description" in definition:
            # Only the summary: Python 3.13 removes the indentation of a docstring's other lines.
            definition["description"] = definition["description"].partition("\n")[0]
    schema["$defs"]["RunResult"]["properties"]["schema"] = {"const": SCHEMA}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "straybit result.json",
        "description": "The result of a run; docs/reference/commands.md explains every key.",
        **schema,
    }


def schema_text() -> str:
    """Return the schema as text, as in the file in docs/."""
    return msgspec.json.format(msgspec.json.encode(result_schema()), indent=2).decode() + "\n"


if __name__ == "__main__":
    sys.stdout.write(schema_text())
