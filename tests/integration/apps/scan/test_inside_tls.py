"""Real clients and servers, with a local proxy that ends their TLS."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import servers
from certificates import Certificate

from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.tls_option import read_tls_option


@pytest.mark.fetched
def test_a_check_finds_the_value_inside_tls(tmp_path):
    """With `--tls`, psql prints a wrong amount although it requires TLS."""
    url = "postgresql://tester@{host}:{port}/postgres?sslmode=require"
    psql = [servers.program("psql", "postgresql-client"), url, "-Atc", "select 19.99 as price"]
    check = [sys.executable, "-c", "from straybit.cli import main; main()", "check"]
    with servers.postgres(tls=True) as (host, port):
        check += [f"--to={host}:{port}", "--tls=throwaway", "--flips=12", "--seed=1"]
        done = subprocess.run(
            [*check, "--", *psql], cwd=tmp_path, capture_output=True, text=True, check=False
        )
    assert "open where TLS ends" in done.stderr
    assert "instead of 19.99" in " ".join(done.stdout.split()), done.stderr
    assert "What helps: keep a checksum" in done.stdout


@pytest.mark.slow
def test_grpc_is_read_with_the_servers_certificate(tmp_path):
    """Its client verifies the certificate, and insists on ALPN."""
    import grpc

    certificate = Certificate(tmp_path)
    public, key = certificate.file.read_bytes(), certificate.key.read_bytes()
    methods = {"Echo": grpc.unary_unary_rpc_method_handler(lambda request, _: request)}
    server = grpc.server(
        ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("Shop", methods)]
    )
    port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key, public)]))
    server.start()
    pem = read_tls_option(f"{certificate.file},{certificate.key}")
    try:
        with closing(ProxyProcess(tls_pem=pem)) as proxy:
            links = ProxyLinks(proxy.address, token=proxy.token)
            address = "{}:{}".format(*links.through("127.0.0.1", port))
            trust = grpc.ssl_channel_credentials(public)
            with grpc.secure_channel(address, trust, [("grpc.enable_http_proxy", 0)]) as channel:
                assert channel.unary_unary("/Shop/Echo")(b"\n\x0519.99", timeout=30)
            messages = links.exchange(0).messages
    finally:
        server.stop(None).wait()
    assert [sent.wire for sent in messages if b"19.99" in sent.data] == ["http2", "http2"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("yes", "CERTIFICATE,KEY"),
        ("no.crt,no.key", "no.crt cannot be read"),
        (f"{__file__},{__file__}", "as PEM"),
    ],
    ids=["a word", "missing files", "other files"],
)
def test_a_wrong_option_is_explained(text, error):
    """The error comes before any proxy starts."""
    with pytest.raises(ValueError, match=error):
        read_tls_option(text)
