"""A store over HTTP that adds each row once, and logs each attempt in `rows` and in `seen.db`.

With DEFECT=doubles, a repeated request adds its row again. With DEFECT=drops, it removes the row.
"""

import json
import os
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

DEFECT = os.environ.get("DEFECT")
ROWS = []


class Store(BaseHTTPRequestHandler):
    def do_POST(self):
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        row = f"{self.path[1:]}|{order['id']}|{order['price']}\n"
        ROWS.append(f"attempts|{order['id']}\n")
        database.execute("INSERT INTO seen VALUES (:id)", order)
        if row not in ROWS or DEFECT == "doubles":
            ROWS.append(row)
        elif DEFECT == "drops":
            ROWS.remove(row)
        Path("rows.new").write_text("".join(ROWS))
        Path("rows.new").replace("rows")
        self.send_response(201)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_PUT(self):
        self.do_POST()

    def log_message(self, *_):
        pass


Path("rows").touch()
database = sqlite3.connect("seen.db", isolation_level=None)
database.execute("CREATE TABLE seen (id)")
server = HTTPServer(("127.0.0.1", 0), Store)
print(server.server_port, flush=True)
server.serve_forever()
