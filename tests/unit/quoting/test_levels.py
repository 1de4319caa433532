"""The level of a structured log line decides whether it is a complaint."""

import pytest

from straybit.quoting.complaints import SERVICE_LOGS


@pytest.mark.parametrize(
    ("line", "is_complaint"),
    [
        ('{"level": "info", "msg": "billed", "error": null}', False),
        ('{"level": "INFO", "msg": "0 invalid orders"}', False),
        ('{"level": "warning", "msg": "sums differ"}', True),
        ('{"Severity": "ERROR", "msg": "sums differ"}', True),
        ('{"level": 30, "err": "none"}', False),
        ('{"level": 50, "msg": "sums differ"}', True),
        ('{"msg": "billed", "error": null, "failed": false, "errors": []}', False),
        ('{"msg": "billed", "error": "sums differ"}', True),
        ('time=12:00 level=info msg="billed" error=<nil>', False),
        ('time=12:00 level=warn msg="sums differ"', True),
        ("{ checksum mismatch", True),
    ],
)
def test_levels(line, is_complaint):
    assert (SERVICE_LOGS.detect(line) is not None) is is_complaint


def test_a_pattern_of_the_user_overrides_the_level():
    detector = SERVICE_LOGS.with_pattern("sums differ")
    assert detector.detect('{"level": "info", "msg": "sums differ"}') is not None
