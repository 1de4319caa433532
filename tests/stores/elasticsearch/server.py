"""Two nodes of Elastic's small distribution for tests. It needs a Java from 17 to 23."""

from pathlib import Path

from servers import program

from .._contract.programs import archive_from_maven
from .._search.server import JAVA_OPTIONS, SearchServer

VERSION = "8.19.21"
ARCHIVE = f"org.elasticsearch.distribution.integ-test-zip:elasticsearch:{VERSION}:zip"


class Elasticsearch(SearchServer):
    kind = "elasticsearch"

    def add_search_node(self, name, port, settings):
        home = self.folder / name / "home"
        source = archive_from_maven(ARCHIVE) / f"elasticsearch-{VERSION}"
        self.install(source, home, is_writable=True)
        roles = {"cluster.initial_master_nodes": "a"} if name == "a" else {"node.roles": "data"}
        settings = {**settings, **roles, "xpack.security.enabled": "false"}
        options = [f"-E{setting}={value}" for setting, value in settings.items()]
        java = Path(program("java", "default-jre-headless")).resolve()
        self.add_node(
            name,
            port,
            [home / "bin/elasticsearch", *options],
            ES_JAVA_HOME=str(java.parents[1]),
            ES_JAVA_OPTS=" ".join(JAVA_OPTIONS),
            ES_TMPDIR=str(home / "logs"),  # it refuses a folder that contains its libraries
            CLI_JAVA_OPTS="-XX:TieredStopAtLevel=1",
        )
