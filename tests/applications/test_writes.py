"""The unedited draft on real products, with only `prepare`, `write` and `read` added."""

import re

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
WORDPRESS = """
  prepare: |
    curl -c cookies -d 'log=tester&pwd=correct-horse' localhost/wp-login.php >/dev/null
    curl -b cookies 'localhost/wp-admin/admin-ajax.php?action=rest-nonce'
  write:
    visitor/post: |
      curl -b cookies -H "X-WP-Nonce: $$PREPARED" -d 'title=$$ID&status=publish' \\
        localhost/wp-json/wp/v2/posts
    visitor/upload: |
      echo $$ID | curl -b cookies -H "X-WP-Nonce: $$PREPARED" -F 'file=@-;filename=note.txt' \\
        localhost/wp-json/wp/v2/media | python3 -c 'import json; print(json.load(open(0))["source_url"])'
  read:
    visitor/post: curl 'localhost/wp-json/wp/v2/posts?slug=$$ID'
    visitor/upload: curl "$$WRITTEN"
"""


def reboot(product, commands):
    """Return the output on one line, and the verdict."""
    product.init()
    with (product.folder / "chaos-tests/straybit.yaml").open("a") as description:
        description.write(commands)
    output, verdicts = run_suite(product, product.folder / "report", "-k", "reboot")
    print(output)
    (verdict,) = verdicts.values()
    return " ".join(output.split()), verdict


def test_gitea_loses_commits(project):  # noqa: F811 - the same fixture
    """Git does not sync loose objects. Whether old commits go, too, depends on the moment."""
    start_product(project, "gitea")
    output, verdict = reboot(project, GITEA)
    assert verdict.startswith("failed")
    assert re.search(r"since gitea never synced (it|them): \S+/notes\.git/objects/", output)


def test_gitea_keeps_commits_with_core_fsync(project):  # noqa: F811 - the same fixture
    """That is the remedy."""
    start_product(project, "gitea", settings={"app.ini": "[git.config]\ncore.fsync = all\n"})
    assert reboot(project, GITEA)[1].startswith("passed")


def test_wordpress_keeps_its_posts_but_not_its_latest_uploads(project):  # noqa: F811 - the same fixture
    """PHP does not sync an upload. Its name only survives if the journal was committed since."""
    start_product(project, "wordpress")
    output, verdict = reboot(project, WORDPRESS)
    assert verdict.startswith("failed")
    assert "the application (upload) had lost the latest acknowledged writes (but no old" in output
    assert "the application (post): " not in output
    assert re.search(r"(empty|gone), since wordpress never synced \w+: \S+/uploads/", output)
