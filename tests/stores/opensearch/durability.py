"""A power failure under each durability of the translog, for OpenSearch or Elasticsearch."""

from drafted_suite import expect_verdicts, remedies_in
from drafting import PASSWORD, POWER, prepare

from .rest import put


def install_template(project, store, durability):
    settings = {"index.translog.durability": durability}
    template = {"index_patterns": ["orders-*"], "template": {"settings": settings}}
    put(project, store, "_index_template/orders", template)


def tell_async_from_request(project, store):
    """Only the user's template changes, which does not match straybit's index."""
    project.start(prepare(project, store))
    install_template(project, store, "async")
    assert PASSWORD not in project.init() + project.description.read_text()

    output = expect_verdicts(project, {POWER: "failed SILENT .*missing on search"})
    assert "set `index.translog.durability` to `request`" in remedies_in(output)

    install_template(project, store, "request")
    expect_verdicts(project, {POWER: "passed MASKED"})
