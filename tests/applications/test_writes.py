"""The remedy for the commits that Gitea loses in docs/results/findings.md."""

import pytest
from drafting import run_suite
from products import start_product
from user_project import project  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(3600)]

GITEA = """
  prepare: |
    api() { curl -H 'Content-Type: application/json' -u tester:correct-horse -d "$$2" localhost:3000/api/v1/$$1; }
    api user/repos '{"name": "notes", "auto_init": true}' >/dev/null
    api users/tester/tokens '{"name": "chaos", "scopes": ["all"]}' | grep -oP '(?<="sha1":")\\w+'
  write: |
    curl -H "Authorization: token $$PREPARED" --json "{\\"content\\": \\"$$(echo $$ID | base64)\\"}" \\
      localhost:3000/api/v1/repos/tester/notes/contents/$$ID
  read: curl localhost:3000/api/v1/repos/tester/notes/raw/$$ID
"""


def test_gitea_keeps_commits_with_core_fsync(project):  # noqa: F811 - the same fixture
    """By default, Git does not sync loose objects."""
    start_product(project, "gitea", settings={"app.ini": "[git.config]\ncore.fsync = all\n"})
    project.init()
    with project.description.open("a") as description:
        description.write(GITEA)
    output, verdicts = run_suite(project, project.folder / "report", "-k", "a_reboot")
    (verdict,) = verdicts.values()
    assert verdict.startswith("passed"), output
