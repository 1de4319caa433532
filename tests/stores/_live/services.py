"""Add services of an application to a store's compose file."""

import json


def application(source, **settings):
    """Return a service that runs some Python."""
    command = ["python", "-uc", source]
    return {"image": "straybit-store:application", "command": command, "init": True, **settings}


def with_config(command, config):
    """Return a service of a proxy, whose command reads the file /tmp/config."""
    return {
        "image": "straybit-store:proxies",
        "command": ["sh", "-c", f'echo "$$CONFIG" >/tmp/config; {command}'],
        "environment": {"CONFIG": config},
        "init": True,
    }


def adding(**services):
    """Return the change of a `Suite` that adds these."""
    entries = (
        f"  {name}: {json.dumps({**one, 'dns': '127.0.0.1'})}\n" for name, one in services.items()
    )
    return "services:\n", f"services:\n{''.join(entries)}"
