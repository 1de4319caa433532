import asyncio
import json
import os
import re

from redis.asyncio import Redis

redis = Redis.from_url(os.environ["REDIS_URL"])


async def answer(method, order, body):
    if method == "GET":
        return 200, int(await redis.hget("orders", order) or 0)
    await redis.hset("orders", order, json.loads(body)["cents"])
    return 201, None


async def handle(reader, writer):
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    method, path = head.split()[:2]
    size = re.search(r"Content-Length: (\d+)", head)
    body = await reader.readexactly(int(size[1]) if size else 0)
    try:
        status, result = await asyncio.wait_for(answer(method, path.split("/")[-1], body), 2)
    except Exception as error:
        status, result = 500, repr(error)
    text = json.dumps(result)
    writer.write(f"HTTP/1.0 {status} -\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    writer.close()


async def main():
    address = os.environ.get("BIND"), os.environ.get("LISTEN", "8000")
    await (await asyncio.start_server(handle, *address)).serve_forever()


asyncio.run(main())
