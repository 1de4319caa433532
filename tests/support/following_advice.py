"""Do to a user's project what straybit has printed, to the letter."""

import re
import shlex
import textwrap

from ruamel.yaml import YAML


def add_lines(project, output):
    """Add the first lines that are printed for the compose file, in place of what they replace."""
    yaml = YAML(typ="safe")
    pattern = r"add these lines to the compose file:\n( +)(services:\n(?:\1.*\n)+)"
    additions = yaml.load(textwrap.dedent("".join(re.search(pattern, output).groups())))
    model = yaml.load(project.compose_file)
    for name, settings in additions["services"].items():
        service = model["services"][name]
        points = [entry.partition(":")[2] for entry in settings.get("volumes", ())]
        kept = [entry for entry in service.get("volumes", ()) if entry not in points]
        service |= settings | {"volumes": [*kept, *settings.get("volumes", ())]}
        if f"Remove the tmpfs of {name} " in output:
            del service["tmpfs"]
    model["volumes"] = model.get("volumes", {}) | additions.get("volumes", {})
    yaml.dump(model, project.compose_file)


def steps_in(output):
    """Return the last commands that are printed in place of `up`."""
    *_, steps = re.findall(r"^ +(?::|mkdir) .* &&\n(?:.* &&\n)+.*", output, re.MULTILINE)
    return steps


def run_steps(project, output, *, exit_codes=(0,)):
    """Paste those commands into the user's shell, whose variables do not lead to a running copy."""
    shell = f"env -u COMPOSE_FILE COMPOSE_PROJECT_NAME={project.name} sh"
    return project.run(f"{shell} -c {shlex.quote(steps_in(output))}", exit_codes=exit_codes)
