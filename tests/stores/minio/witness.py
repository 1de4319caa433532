"""Reads MinIO's objects through its port for S3.

Their names come from the drives, so that only a failed read counts as a loss, and no stale listing.
"""

from dataclasses import replace

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from drafting import PASSWORD

SERVERS = ["minio1", "minio2", "minio3", "minio4"]


def read(gateway):
    client = boto3.client(
        "s3",
        endpoint_url=f"http://{gateway.published(9000)}",
        aws_access_key_id="shop",
        aws_secret_access_key=PASSWORD,
        region_name="us-east-1",
        config=Config(read_timeout=20, retries={"total_max_attempts": 1}, proxies={}),
    )
    objects = {}
    for bucket, name in set(_names_on_drives(gateway)):
        try:
            objects[name] = client.get_object(Bucket=bucket, Key=name)["Body"].read()
        except client.exceptions.NoSuchKey:
            continue
        except (BotoCoreError, ClientError):
            objects[name] = None
    return objects


def _names_on_drives(gateway):
    for server in SERVERS:
        paths = replace(gateway, service=server).run("sh", "-c", "echo /data?/*/*")
        for path in paths.decode().split():
            *_, bucket, name = path.split("/")
            yield bucket, name
