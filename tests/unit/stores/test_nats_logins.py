"""The logins that `init` finds in the file of a NATS server."""

import pytest

from straybit.stores.logins import find_logins
from straybit.stores.references import LoginSource, resolve
from straybit.stores.roles import store_in


@pytest.mark.parametrize(
    "content",
    [
        "authorization {\n  user: shop\n  password: secret\n}",
        "authorization {user: shop, password: secret}",
        'authorization { users = [{user: "shop", pass: "secret"}] }',
        "accounts {\n APP {users: [{user: shop, password: secret}]}\n"
        " SYS {users: [{user: admin, password: other}]}\n}",
    ],
)
def test_the_applications_user_is_tried(content):
    """A comma or a brace is no part of a value."""
    sources = [LoginSource({}, read_file=lambda _: content)]
    logins = find_logins(store_in(["/nats-server -c /nats.conf"]), sources, ["/nats.conf"])

    resolved = [{key: resolve(text, sources) for key, text in one.items()} for one in logins]
    assert {"user": "shop", "password": "secret"} in resolved
