"""A source of MariaDB with its replica. The user's database is `shop`."""

import subprocess

import pymysql
from servers import free_port, new_mariadb_data, program

from .._contract.process import unprivileged
from .._contract.server import HOST, NAMES, KeyServer

OPTIONS = [
    f"--bind-address={HOST}",
    "--socket=socket",
    "--log-bin=log",
    "--innodb-flush-log-at-trx-commit=2",
]
_USERS_TABLES = """
SELECT table_schema, table_name FROM information_schema.tables
WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
"""


class Mariadb(KeyServer):
    kind = "mariadb"
    other_places = ({"database": "shop"},)
    user = unprivileged("mysql")

    def start(self):
        data = new_mariadb_data(self.folder / "a/data", self.user)
        subprocess.run(["cp", "-a", "a/data", "b"], cwd=self.folder, check=True)
        for number, name in enumerate(NAMES, 1):
            port = free_port()
            own = [
                f"--datadir={self.folder / name}/data",
                f"--port={port}",
                f"--server-id={number}",
            ]
            server = [program("mariadbd", "mariadb-server"), "--no-defaults"]
            self.add_node(name, port, [*server, *data, *own, *OPTIONS])

        source, replica = self.nodes
        self.await_success(lambda: self.ask(source, "CREATE DATABASE shop"))
        # With ids of transactions, a replica survives a kill. Heartbeats let the source notice it.
        self.ask(
            replica,
            f"CHANGE MASTER TO master_host='{HOST}', master_port={source.port}, "
            "master_user='root', master_use_gtid=slave_pos, master_heartbeat_period=0.2",
        )
        self.ask(replica, "START SLAVE")

    def ask(self, node, sql, cursor_type=pymysql.cursors.Cursor):
        login = {"host": HOST, "port": node.port, "user": "root", "ssl_disabled": True}
        with pymysql.connect(**login, autocommit=True, cursorclass=cursor_type) as connection:
            with connection.cursor() as cursor:
                cursor.execute(sql)
                return cursor.fetchall()

    def require_ready(self):
        (status,) = self.ask(self.nodes[1], "SHOW SLAVE STATUS", pymysql.cursors.DictCursor)
        assert status["Slave_IO_Running"] == status["Slave_SQL_Running"] == "Yes", status

    def leader(self, name):
        return self.nodes[0]

    def add_users_data(self, name):
        source = self.nodes[0]
        self.ask(source, f"CREATE DATABASE {name}")
        for database in (name, "shop"):
            self.ask(source, f"CREATE TABLE {database}.{name} AS SELECT 'an order' AS value")

    def inventory(self):
        source = self.nodes[0]
        tables = [".".join(row) for row in self.ask(source, _USERS_TABLES)]
        checksums = self.ask(source, f"CHECKSUM TABLE {', '.join(tables)}") if tables else ()
        databases = [name for (name,) in self.ask(source, "SHOW DATABASES")]
        return dict(checksums) | dict.fromkeys(databases, "a database")

    def values(self, node, run):
        for database, table in self.ask(node, f"{_USERS_TABLES} AND table_name = '{run}'"):
            return dict(self.ask(node, f"SELECT name, value FROM {database}.{table}"))
        return {}
