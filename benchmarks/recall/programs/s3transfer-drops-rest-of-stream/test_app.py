import os
import subprocess
from pathlib import Path

import boto3
from boto3.s3.transfer import TransferConfig

IN_PARTS = TransferConfig(multipart_threshold=2_000_000, multipart_chunksize=2_000_000)


def download_through_pipe(name, target):
    session = boto3.Session("tester", "unused", region_name="us-east-1")
    s3 = session.client("s3", endpoint_url=os.environ["STORE_URL"])
    with (
        target.open("wb") as file,
        subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file) as consumer,
    ):
        s3.download_fileobj("shop", name, consumer.stdin, Config=IN_PARTS)


def test_download():
    target = Path(f"out/{os.environ['STRAYBIT_ID']}.bin")
    download_through_pipe("video.bin", target)
    assert target.stat().st_size == Path("store/shop/video.bin").stat().st_size
