"""The JSON Schema of result.json, generated from the types of its records.

The meaning of each key comes from result_keys.toml.
Run `python docs/schema.py > docs/result.schema.json` to update the file after a change.
"""

from __future__ import annotations

import sys
import tomllib
from pathlib import Path
from typing import Any

import msgspec

from straybit.journal.records import SCHEMA
from straybit.journal.result import RunResult

MEANINGS = tomllib.loads(Path(__file__).with_name("result_keys.toml").read_text())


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
    for record, meanings in MEANINGS.items():
        for key, meaning in meanings.items():
            schema["$defs"][record]["properties"][key]["description"] = meaning
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "straybit result.json",
        "description": (
            "The result of a run. A name that ends in `_s` is in seconds. "
            "A time counts from the start of the run, unless its key says otherwise."
        ),
        **schema,
    }


def schema_text() -> str:
    """Return the schema as text, as in the file in docs/."""
    return msgspec.json.format(msgspec.json.encode(result_schema()), indent=2).decode() + "\n"


if __name__ == "__main__":
    sys.stdout.write(schema_text())
