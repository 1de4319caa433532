"""Store a random price in a NUMERIC column with psycopg, and read it back."""

import os

import psycopg
from prices import random_price

with psycopg.connect(os.environ["DATABASE_URL"]) as db:
    inserted = db.execute("INSERT INTO orders (price) VALUES (%s) RETURNING id", [random_price()])
    selected = db.execute("SELECT price FROM orders WHERE id = %s", inserted.fetchone())
    print("got", *selected.fetchone())
