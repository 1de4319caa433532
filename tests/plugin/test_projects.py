"""`pytest --straybit-check` in projects as people have them:
global connections, shared event loops, other plugins.
"""

import pytest


@pytest.fixture
def check(pytester, run_pytest, server):
    """Check a project, given as its files, in a process of its own.

    Return what it printed, without line breaks.
    """
    port = server.connection_url.rpartition(":")[2].partition("/")[0]

    def _check(*args, fresh=False, **files):
        pytester.makepyfile(**files)
        result = run_pytest("--straybit-check", *args, fresh=fresh, PORT=port)
        assert result.ret == 0
        return " ".join(result.stdout.str().split())

    return _check


def test_a_connection_for_the_whole_program_is_opened_anew_after_damage(check):
    """After a wrong length, the next answer begins in the middle of this one:
    only a new process can help.
    """
    text = check(
        "--straybit-flips=40",
        test_price="""
            import os, socket

            link = socket.create_connection(("127.0.0.1", int(os.environ["PORT"])), timeout=1)
            answers = link.makefile("rb")

            def ask(*words):
                parts = [b"$%d\\r\\n%s\\r\\n" % (len(word), word) for word in words]
                link.sendall(b"*%d\\r\\n" % len(parts) + b"".join(parts))
                return answers.readline()

            def test_price():
                assert ask(b"SET", b"price", b"19.99") == b"+OK\\r\\n"
                length = int(ask(b"STRLEN", b"price")[1:])
                assert ask(b"GET", b"price") != b"$-1\\r\\n"
                assert answers.read(length + 2) == b"19.99\\r\\n"
        """,
    )
    assert "lasting damage" not in text
    assert "count in STRLEN price (reply)" in text


def test_an_event_loop_that_pytest_still_needs_is_left_alone(check):
    """The check does not fork with a live event loop,
    whose shared selector would hang pytest at exit.
    """
    text = check(
        "--straybit-flips=5",
        conftest="""
            def pytest_sessionfinish():
                import test_order
                test_order.loop.run_until_complete(test_order.ask(b"DEL order\\r\\n"))
        """,
        test_order="""
            import asyncio, os

            loop = asyncio.new_event_loop()
            pool = []

            async def ask(question):
                if not pool:
                    pool.append(await asyncio.open_connection("127.0.0.1", int(os.environ["PORT"])))
                reader, writer = pool[0]
                writer.write(question)
                return await reader.readline()

            def test_order():
                if pool:
                    pool.pop()[1].close()
                assert loop.run_until_complete(ask(b"*3\\r\\n$3\\r\\nSET\\r\\n$5\\r\\norder\\r\\n$1\\r\\n7\\r\\n"))
        """,
    )
    assert "0 of 2 values are protected. 2 let damage through." in text


SHOP = """
    import os, redis

    def test_order():
        with redis.Redis(port=int(os.environ["PORT"]), socket_timeout=1) as shop:
            assert shop.set("order", "19.99")
"""
OWN_SOCKETS = """
    import os, socket

    class Green(socket.socket):
        def __init__(self, *args, **more):
            super().__init__(*args, **more)
            os.set_blocking(self.fileno(), False)

        def connect(self, address):
            os.set_blocking(self.fileno(), True)
            super().connect(address)

    usual = socket.socketpair
    def socketpair():
        ends = usual()
        for end in ends:
            os.set_blocking(end.fileno(), False)
        return ends

    socket.socket, socket.socketpair = Green, socketpair
"""
RESTORED_AFTER_EACH_TEST = """
    import socket

    usual = socket.socket.__base__.connect

    def pytest_runtest_teardown():
        socket.socket.connect = usual
"""


@pytest.mark.parametrize(
    "conftest", [OWN_SOCKETS, RESTORED_AFTER_EACH_TEST], ids=["gevent", "pytest-socket"]
)
def test_other_libraries_may_replace_python_s_sockets(check, conftest):
    """The check still sees every connection, and gives the sockets back at the end."""
    text = check("--straybit-flips=10", fresh=True, conftest=conftest, test_order=SHOP)
    assert "0 of 2 values are protected. 2 let damage through." in text


def test_a_simulated_cluster_runs_under_gevent(pytester, run_pytest):
    """A simulated cluster works when each greenlet has its own thread id, as under gevent."""
    pytester.makeconftest(
        """
        import greenlet, threading

        usual = threading.get_ident
        threading.get_ident = lambda: id(greenlet.getcurrent())
        import straybit.backends.virtual.tasks
        threading.get_ident = usual
        """
    )
    pytester.makepyfile(
        """
        import pytest
        from straybit_nodes.topology import Topology

        @pytest.mark.parametrize("straybit_target", [Topology.gossip_only(2)])
        def test_alone(cluster):
            assert cluster
        """
    )
    run_pytest("--straybit-backend=sim", fresh=True).assert_outcomes(passed=1)
