"""Two nodes of OpenSearch, with only the modules that they need."""

from .._contract.programs import archive_from_maven, from_conda
from .._search.server import JAVA_OPTIONS, SearchServer

VERSION = "3.6.0"
ARCHIVE = f"org.opensearch.distribution.integ-test-zip:opensearch:{VERSION}:zip"
PROPERTIES = {
    "java.security.manager": "allow",
    "log4j2.disable.jmx": "true",
    "io.netty.noUnsafe": "true",
    "opensearch.cgroups.hierarchy.override": "/",
    "opensearch.distribution.type": "tar",
}


class Opensearch(SearchServer):
    kind = "opensearch"

    def start(self):
        self._source = archive_from_maven(ARCHIVE) / f"opensearch-{VERSION}"
        self.install(from_conda("openjdk=21") / "lib/jvm", self.folder / "jvm")
        self.install(self._source / "lib", self.folder / "lib")
        # It needs the classes of its sandbox, but starts faster without the agent that enforces it.
        self.install(self._source / "agent", self.folder / "agent")
        super().start()

    def add_search_node(self, name, port, settings):
        home = self.folder / name
        self.install(self._source / "config", home / "config", is_writable=True)
        self.install(self._source / "modules/transport-netty4", home / "modules/transport-netty4")
        (home / "plugins").mkdir()

        paths = {"opensearch.path.home": home, "opensearch.path.conf": home / "config"}
        properties = [f"-D{key}={value}" for key, value in {**PROPERTIES, **paths}.items()]
        (sandbox,) = (self.folder / "agent").glob("*bootstrap*.jar")
        java = [self.folder / "jvm/bin/java", *JAVA_OPTIONS, "-XX:+UseSerialGC", *properties]
        main = ["-cp", f"{self.folder}/lib/*:{sandbox}", "org.opensearch.bootstrap.OpenSearch"]

        master = {"cluster.initial_cluster_manager_nodes": "a"}
        roles = master if name == "a" else {"node.roles": "data"}
        settings = {**settings, **roles, "bootstrap.system_call_filter": "false"}
        options = [f"-E{setting}={value}" for setting, value in settings.items()]
        self.add_node(name, port, [*java, *main, *options])
