"""flip.py LISTEN SERVER PATTERN BIT:
a proxy between two ports that flips one bit in the last byte of a match, once.
"""

import asyncio
import re
import sys
from contextlib import closing, suppress

listen, server, pattern, *bits = sys.argv[1:]


async def copy(source, sink):
    with suppress(OSError), closing(sink):
        while data := bytearray(await source.read(65536)):
            if bits and (found := re.search(pattern.encode(), data, re.DOTALL)):
                data[found.end() - 1] ^= 1 << int(bits.pop())
            sink.write(data)


async def connect(reader, writer):
    with suppress(OSError), closing(writer):
        replies, requests = await asyncio.open_connection("127.0.0.1", server)
        await asyncio.gather(copy(reader, requests), copy(replies, writer))


async def main():
    await (await asyncio.start_server(connect, "127.0.0.1", listen)).serve_forever()


asyncio.run(main())
