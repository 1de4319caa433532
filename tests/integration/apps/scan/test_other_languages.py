"""`straybit check --tests` with the test runners of other languages."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import closing

import pytest
import servers

from straybit.apps.scan.pytest.fixture import OwnLink
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.experiment.command_output import BaselineOutput, Output, compare

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(1800)]

GO = """
package shop

import ("io"; "net/http"; "os"; "testing")

func TestPrice(t *testing.T) {
    answer, err := http.Get(os.Getenv("SHOP_URL"))
    if err != nil { t.Fatal(err) }
    if got, _ := io.ReadAll(answer.Body); string(got) != "19.99" { t.Errorf("got %s, want 19.99", got) }
}
"""
NODE = """
const test = require("node:test");
const assert = require("node:assert");

test("TestPrice", async () => {
    const answer = await fetch(process.env.SHOP_URL);
    assert.equal(await answer.text(), "19.99");
});
"""
NODE_WITHOUT_FETCH = """
const test = require("node:test");
const assert = require("node:assert");
const { get } = require("node:http");
const { text } = require("node:stream/consumers");

test("TestPrice", async () => {
    const answer = await new Promise((resolve) => get(process.env.SHOP_URL, { agent: false }, resolve));
    assert.equal(await text(answer), "19.99");
});
"""
"""Loading `fetch` takes longer than all the rest."""
RUST = r"""
#[test]
#[allow(non_snake_case)]
fn TestPrice() {
    use std::io::{Read, Write};
    let url = std::env::var("SHOP_URL").unwrap();
    let mut link = std::net::TcpStream::connect(url.split('/').nth(2).unwrap()).unwrap();
    link.write_all(b"GET /price HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    link.read_to_string(&mut answer).unwrap();
    assert_eq!(answer.split("\r\n\r\n").nth(1).unwrap(), "19.99");
}
"""
JAVA = """
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.net.http.*;
import org.junit.jupiter.api.Test;

class ShopTest {
    @Test
    void TestPrice() throws Exception {
        var request = HttpRequest.newBuilder(URI.create(System.getenv("SHOP_URL"))).build();
        var answer = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString());
        assertEquals("19.99", answer.body());
    }
}
"""
SHORT_LIVED = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
"""Options for a Java program that ends before optimising it would pay."""
POM = f"""
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>
  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <argLine>{SHORT_LIVED}</argLine>
  </properties>
  <dependencies><dependency>
    <groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><version>5.10.2</version>
  </dependency></dependencies>
  <build><plugins>
    <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.11.0</version></plugin>
    <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.2.5</version></plugin>
  </plugins></build>
</project>
"""
PROJECTS = {
    "go test -count=1 ./...": {"go.mod": "module shop\n\ngo 1.21\n", "shop_test.go": GO},
    "node --test": {"shop.test.js": NODE},
    "npm test": {
        "shop.test.js": NODE_WITHOUT_FETCH,
        "package.json": '{"scripts": {"test": "node --test"}}',
    },
    "cargo test": {
        "Cargo.toml": '[package]\nname = "shop"\nversion = "1.0.0"\nedition = "2021"\n',
        "src/lib.rs": RUST,
    },
    "mvn test": {"pom.xml": POM, "src/test/java/ShopTest.java": JAVA},
}
QUICK_START = {
    "MAVEN_OPTS": f"{os.environ.get('MAVEN_OPTS', '')} {SHORT_LIVED}",
    "NPM_CONFIG_UPDATE_NOTIFIER": "false",
    "CGO_ENABLED": "0",  # as in the Makefile, so that Go has already compiled its library
    "GOFLAGS": "-vet=off",
}
PACKAGES = {"go": "golang", "node": "nodejs", "mvn": "maven"}


@pytest.fixture
def shop(command, tmp_path, monkeypatch):
    """Enter a new project for `command`, and yield the URL of the price that its test expects."""
    for name, text in {**PROJECTS[command], "www/price": "19.99"}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    program = command.split()[0]
    servers.program(program, PACKAGES.get(program, program))
    monkeypatch.chdir(tmp_path)
    for name, value in QUICK_START.items():
        monkeypatch.setenv(name, value)
    with servers.http(tmp_path / "www") as (host, port):
        yield f"http://{host}:{port}/price"


def run(words, url):
    """Run a command that finds `url` in the variable SHOP_URL."""
    ended = subprocess.run(
        words, env={**os.environ, "SHOP_URL": url}, capture_output=True, text=True, check=False
    )
    return Output(ended.returncode, ended.stdout, tuple(ended.stderr.split("\n")))


@pytest.mark.parametrize("command", ["cargo test"])
def test_a_failed_comparison_counts_as_damage(command, shop):
    """The report names the failed test,
    and counts its comparison as damage that the program let through.
    """
    straybit = [sys.executable, "-c", "from straybit.cli import main; main()", "check"]
    checked = run(
        [*straybit, "--through=SHOP_URL", "--tests", "--flips=1", "--", *command.split()], shop
    )
    said = " ".join(checked.text.split())
    assert "instead of 19.99, and only cargo noticed: " in said, checked.errors
    assert "TestPrice failed: " in said
    assert "1 lets damage through" in said


@pytest.mark.parametrize("command", [command for command in PROJECTS if command != "cargo test"])
def test_a_failed_test_is_named(command, shop):
    """After a flip, each other runner's output names the failed test
    and shows that it compared a result.
    """
    with closing(ProxyProcess()) as proxy:
        link = OwnLink(ProxyLinks(proxy.address), shop, [], wire=None, seed=1)
        unharmed = run(command.split(), link.url)
        assert unharmed.code == 0, unharmed
        with link.flip("GET /price", field="body", bit=1, reply=True):
            flipped = run(command.split(), link.url)
    failure = compare(BaselineOutput.of([unharmed]), flipped, is_test=True)
    assert "TestPrice failed: " in failure.what
    assert not failure.notices
