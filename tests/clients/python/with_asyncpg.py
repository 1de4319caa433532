"""Store a random price in a NUMERIC column with asyncpg, and read it back."""

import asyncio
import os

import asyncpg
from prices import random_price


async def main():
    db = await asyncpg.connect(os.environ["DATABASE_URL"])
    order = await db.fetchval("INSERT INTO orders (price) VALUES ($1) RETURNING id", random_price())
    print("got", await db.fetchval("SELECT price FROM orders WHERE id = $1", order))
    await db.close()


asyncio.run(main())
