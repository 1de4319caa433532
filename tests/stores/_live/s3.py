"""Reads an object store as its users do, through the port that it publishes."""

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from .containers import NoAnswer


def read_objects(container, port, *, key, secret, region="us-east-1", buckets=None):
    """Return the objects in these buckets, or in all. A listed one that cannot be read is None."""
    client = boto3.client(
        "s3",
        endpoint_url=f"http://{container.published(port)}",
        aws_access_key_id=key,
        aws_secret_access_key=secret,
        region_name=region,
        config=Config(read_timeout=20, retries={"total_max_attempts": 1}, proxies={}),
    )
    objects = {}
    for bucket, name in _list(client, buckets):
        try:
            objects[name] = client.get_object(Bucket=bucket, Key=name)["Body"].read()
        except client.exceptions.NoSuchKey:
            continue
        except (BotoCoreError, ClientError):
            objects[name] = None
    return objects


def _list(client, buckets):
    try:
        if buckets is None:
            buckets = [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]
        for bucket in buckets:
            for page in client.get_paginator("list_objects_v2").paginate(Bucket=bucket):
                for listed in page.get("Contents", ()):
                    yield bucket, listed["Key"]
    except (BotoCoreError, ClientError) as error:
        raise NoAnswer(str(error)) from None
