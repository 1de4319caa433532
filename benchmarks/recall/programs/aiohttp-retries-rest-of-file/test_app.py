import asyncio
import os
from pathlib import Path

import aiohttp


async def upload(source, name):
    url = f"{os.environ['STORE_URL']}/shop/{name}"
    async with aiohttp.ClientSession() as session:
        async with session.head(url) as reply:
            if reply.ok:
                raise FileExistsError(name)
        with source.open("rb") as file:
            await session.put(url, data=file, raise_for_status=True)


def test_upload():
    source, name = Path("store/shop/video.bin"), f"{os.environ['STRAYBIT_ID']}.bin"
    asyncio.run(upload(source, name))
    assert Path("store/shop", name).stat().st_size == source.stat().st_size
