"""Store a random price in a DECIMAL column with PyMySQL, and read it back."""

import os
from urllib.parse import parse_qsl, urlsplit

import pymysql
from prices import random_price

# PyMySQL reads no URLs. Like SQLAlchemy, pass the query on as keyword arguments.
url = urlsplit(os.environ["MYSQL_URL"])
db = pymysql.connect(
    host=url.hostname,
    port=url.port,
    user=url.username,
    password=url.password,
    database=url.path[1:],
    **dict(parse_qsl(url.query)),
)
with db, db.cursor() as cursor:
    cursor.execute("INSERT INTO orders (price) VALUES (%s)", [random_price()])
    cursor.execute("SELECT price FROM orders WHERE id = %s", [cursor.lastrowid])
    print("got", *cursor.fetchone())
    db.commit()
