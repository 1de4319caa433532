"""Show without straybit that MinIO can return a mixture of an object's old and new bytes.

    cd examples/minio && docker compose up --detach
    python ../../benchmarks/findings/minio_old_shard.py [--control]

Small objects are overwritten by multipart uploads while one of the four servers is stopped.
After it has returned, every GET must return the new value. The script writes to a new bucket.
"""

import argparse
import subprocess
import time
import uuid

import boto3

OBJECTS = 20
READS = 4
SETTLE_S = 15
OLD, NEW = b"old " * 25, b"new " * 25

parser = argparse.ArgumentParser()
parser.add_argument("--control", action="store_true", help="overwrite with a plain PUT")
options = parser.parse_args()


def compose(*arguments: str) -> str:
    """Run `docker compose`, and return its output."""
    command = ["docker", "compose", "--progress", "quiet", *arguments]
    return subprocess.check_output(command, text=True).strip()


def upload_in_one_part(place: dict[str, str]) -> None:
    """Store the new value with a multipart upload."""
    upload = {**place, "UploadId": s3.create_multipart_upload(**place)["UploadId"]}
    etag = s3.upload_part(**upload, PartNumber=1, Body=NEW)["ETag"]
    s3.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}
    )


s3 = boto3.Session("chaos-user", "chaos-secret", region_name="us-east-1").client(
    "s3", endpoint_url=f"http://{compose('port', 'minio1', '9000')}"
)
bucket = f"old-shards-{uuid.uuid4()}"
s3.create_bucket(Bucket=bucket)
places = [{"Bucket": bucket, "Key": str(number)} for number in range(OBJECTS)]
for place in places:
    s3.put_object(**place, Body=OLD)

compose("stop", "minio4")
for place in places:
    if options.control:
        s3.put_object(**place, Body=NEW)
    else:
        upload_in_one_part(place)
compose("start", "minio4")

wrong: set[bytes] = set()
for _ in range(READS):
    time.sleep(SETTLE_S)  # MinIO repairs the shards of minio4 in the background
    bodies = [s3.get_object(**place)["Body"].read() for place in places]
    print(f"{OBJECTS - bodies.count(NEW)} of {OBJECTS} objects are wrong")
    wrong |= set(bodies) - {NEW}
for body in wrong:
    print(body.decode(errors="replace"))
