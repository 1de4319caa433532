"""Show without straybit, and without any fault, that an overwrite can destroy the old object.

    python interrupted_overwrite.py URL ACCESS_KEY SECRET_KEY [--control]

The client sends a whole PUT, and hangs up before the reply, as it would after a timeout.
The object must then have the old value or the new one. The script writes to a new bucket.
"""

import argparse
import http.client
import time
import uuid
from collections import Counter
from contextlib import closing
from urllib.parse import urlsplit

import boto3
from botocore.config import Config

OBJECTS = 500
SETTLE_S = 15
OLD, NEW = b"old " * 1000, b"new " * 1000

parser = argparse.ArgumentParser()
parser.add_argument("url")
parser.add_argument("access_key")
parser.add_argument("secret_key")
parser.add_argument("--control", action="store_true", help="wait for each reply")
options = parser.parse_args()

s3 = boto3.Session(options.access_key, options.secret_key, region_name="us-east-1").client(
    "s3", endpoint_url=options.url, config=Config(signature_version="s3v4")
)
bucket = f"overwrites-{uuid.uuid4()}"
s3.create_bucket(Bucket=bucket)
time.sleep(SETTLE_S)  # some nodes of Garage learn of a new bucket late

for number in range(OBJECTS):
    place = {"Bucket": bucket, "Key": str(number)}
    began = time.monotonic()
    s3.put_object(**place, Body=OLD)
    usual_s = time.monotonic() - began
    url = urlsplit(s3.generate_presigned_url("put_object", place))
    with closing(http.client.HTTPConnection(url.netloc)) as connection:
        connection.request("PUT", f"{url.path}?{url.query}", NEW)
        if options.control:
            connection.getresponse()
        else:
            time.sleep(1.5 * usual_s * number / OBJECTS)  # hang up a little later each time

time.sleep(SETTLE_S)
values: Counter[str] = Counter()
for number in range(OBJECTS):
    try:
        values[s3.get_object(Bucket=bucket, Key=str(number))["Body"].read(3).decode()] += 1
    except s3.exceptions.NoSuchKey:
        values["missing"] += 1
print(dict(values))
