"""What the tests of `DownAndUp` on real stores share."""

import re

from ruamel.yaml import YAML

LOST = "failed SILENT .* acknowledged (writes|messages) are missing"


def apply_remedy(project, output):
    """Add the lines that a failure has printed to the project's compose file."""
    yaml = YAML(typ="safe")
    lines = re.search(r"add these lines to the compose file:\n((?: {4}.*\n)+)", output)[1]
    model, additions = yaml.load(project.compose_file), yaml.load(lines)
    for name, settings in additions["services"].items():
        service = model["services"][name]
        volumes = [*service.get("volumes", ()), *settings.get("volumes", ())]
        model["services"][name] = service | settings | {"volumes": volumes}
    model["volumes"] = model.get("volumes", {}) | additions.get("volumes", {})
    yaml.dump(model, project.compose_file)
