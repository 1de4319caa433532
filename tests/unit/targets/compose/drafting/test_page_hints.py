"""What an application says about its own pages."""

import json

import pytest

from straybit.targets.compose.callers.answers import PageAnswer
from straybit.targets.compose.drafting.page_hints import (
    ApiPages,
    is_harmless,
    links_in,
    paths_in_command,
)


def reply(document):
    return PageAnswer.of_reply(200, "", json.dumps(document), media_type="application/json")


@pytest.mark.parametrize(
    ("command", "paths"),
    [
        ("curl -f http://localhost:8000/api/v1/health-check/ || exit 1", ["/api/v1/health-check/"]),
        ("wget -qO /dev/null 127.0.0.1:8055/server/health", ["/server/health"]),
        ("curl -f http://$HOSTNAME:${PORT:-80}/up", ["/up"]),
        ("node -e \"http.get({port: 3000, path: '/alive'})\"", ["/alive"]),
        ("bash -c </dev/tcp/127.0.0.1/8000", []),
        ("/usr/bin/check --config /etc/app.conf", []),
    ],
)
def test_a_health_check_names_its_path(command, paths):
    """A file is no page."""
    assert paths_in_command(["CMD-SHELL", command]) == paths


def test_a_path_that_names_an_action_is_not_harmless():
    """A longer word is another word."""
    assert not any(map(is_harmless, ["/logout", "/sign-out", "/db/resetAll", "/items/1/delete"]))
    assert all(map(is_harmless, ["/checkout", "/runs", "/settings", "/api/v1/health-check/"]))


def test_json_has_links_at_any_depth():
    """Those at the top come first, and a template is none."""
    document = {"items": [{"href": "/items/1"}], "next": "http://a/b", "find": "/x/{id}", "n": 1}
    assert links_in(reply(document)) == ["http://a/b", "/items/1"]


def test_an_openapi_file_has_pages_with_and_without_a_login():
    """Only required parameters get a value."""
    id = {"name": "id", "in": "path", "schema": {"type": "string", "format": "uuid"}}
    word = {"name": "q", "in": "query", "required": True, "example": "a b"}
    limit = {"name": "limit", "in": "query"}
    document = {
        "openapi": "3.1.0",
        "servers": [{"url": "https://elsewhere.test/v1/"}],
        "security": [{"token": []}],
        "components": {"parameters": {"id": id}},
        "paths": {
            "/items/{id}": {
                "parameters": [{"$ref": "#/components/parameters/id"}],
                "get": {"security": [{}, {"token": []}]},
            },
            "/search": {"get": {"security": [], "parameters": [word, limit]}},
            "/me": {"get": {}},
            "/login": {"post": {"security": []}},
        },
    }
    assert ApiPages.read(reply(document)) == ApiPages(
        public=["/v1/search?q=a+b", "/v1/items/00000000-0000-4000-8000-000000000000"],
        with_login=["/v1/me"],
    )


@pytest.mark.parametrize(
    "document",
    [[], {"paths": {}}, {"openapi": "3"}, {"swagger": "2.0", "paths": {"/a": {"get": 1}}}],
)
def test_other_json_is_no_openapi_file(document):
    """Neither is a broken one."""
    assert ApiPages.read(reply(document)) is None
