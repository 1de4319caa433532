"""Make botocore before 1.36 send and verify the same checksums as later versions.

Version 1.36 added the settings `request_checksum_calculation` and `response_checksum_validation`.
Earlier versions add a Content-MD5 to every upload that has no other checksum,
and send or verify a CRC32 only if a call asks for it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client


def has_checksum_settings() -> bool:
    """Return whether the installed botocore has the checksum settings added in version 1.36."""
    from botocore.config import Config  # noqa: PLC0415 - takes long, and only a workload needs it

    return "request_checksum_calculation" in Config.OPTION_DEFAULTS


def emulate_checksum_settings(client: S3Client, calculate: str) -> None:
    """Give an old botocore client the checksum behaviour of version 1.36 and later.

    `calculate` is the value of both settings: `when_required` or `when_supported`.
    """
    from botocore import utils  # noqa: PLC0415 - as above

    handlers = vars(utils)  # the type stubs describe the newest version
    events = client.meta.events
    events.unregister("before-call.s3.PutObject", handlers["conditionally_calculate_checksum"])
    events.unregister("before-call.s3.UploadPart", handlers["conditionally_calculate_md5"])
    if calculate == "when_supported":
        events.register("provide-client-params.s3.PutObject", _send_crc32)
        events.register("provide-client-params.s3.UploadPart", _send_crc32)
        events.register("provide-client-params.s3.GetObject", _verify_checksum)


def _send_crc32(params: dict[str, Any], **_: object) -> None:
    has_checksum = any(name.startswith("Checksum") for name in params)
    if not has_checksum:
        params["ChecksumAlgorithm"] = "CRC32"


def _verify_checksum(params: dict[str, Any], **_: object) -> None:
    params.setdefault("ChecksumMode", "ENABLED")
