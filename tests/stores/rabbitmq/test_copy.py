"""The copy of a RabbitMQ that is running."""

import pytest

from .._live.copies import expect_data_in_copy

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_the_copy_has_the_generated_host_name(project):
    """The data folder is named after it, and is in no named volume."""
    add = "rabbitmqctl await_startup && rabbitmqctl add_vhost 19.99"
    write = ["sh", "-c", f"bash -c ': </dev/tcp/127.0.0.1/5672' && {add}"]
    read = ["rabbitmqctl", "list_vhosts"]
    expect_data_in_copy(project, "rabbitmq-alone", ["rabbit"], write=write, read=read)
