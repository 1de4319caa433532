"""All kinds of cause."""

from __future__ import annotations

from enum import StrEnum


class CauseKind(StrEnum):
    """What is wrong with a system. `ranking.py` puts the members in order."""

    # A service stays down.
    NO_START_ON_OWN_DATA = "no-start-on-own-data"
    OTHER_MAJOR_VERSION = "other-major-version"
    NO_RESTART_POLICY = "no-restart-policy"
    CLEAN_EXIT_IS_FINAL = "clean-exit-is-final"
    STARTS_BEFORE_OWNER = "starts-before-owner"
    STARTS_TOO_EARLY = "starts-too-early"
    LEFTOVER_FILE = "leftover-file"
    JOB_FAILS_AGAIN = "job-fails-again"
    CALLS_OLD_ADDRESS = "calls-old-address"
    UPDATE_FAILS = "update-fails"
    MIGRATION_CANNOT_RESUME = "migration-cannot-resume"
    RESTORE_BREAKS_START = "restore-breaks-start"
    RESTORE_LACKS_FILES = "restore-lacks-files"

    # An ordinary event loses old data.
    MOUNT_CHANGED = "mount-changed"
    DATA_IN_NO_VOLUME = "data-in-no-volume"
    DATA_LEFT_BEHIND = "data-left-behind"
    DATA_LOCATION_CHANGED = "data-location-changed"
    WIPED_AT_START = "wiped-at-start"
    MIGRATION_RESUMES_WRONGLY = "migration-resumes-wrongly"
    FRAGILE_DATASET = "fragile-dataset"
    SIGNAL_NOT_PASSED_ON = "signal-not-passed-on"
    SIGNAL_NOT_HANDLED = "signal-not-handled"

    # A backup does not bring the data back.
    BACKUP_FAILS_SILENTLY = "backup-fails-silently"
    BACKUP_SPOILS_LAST_ONE = "backup-spoils-last-one"
    BACKUP_MIXES_MOMENTS = "backup-mixes-moments"
    BACKUP_IS_OLD = "backup-is-old"
    BACKUP_COPIES_LIVE_SQLITE = "backup-copies-live-sqlite"
    BACKUP_LACKS_SQLITE_LOG = "backup-lacks-sqlite-log"
    BACKUP_HAS_OLDER_FILES = "backup-has-older-files"
    BACKUP_OMITS_DATA = "backup-omits-data"
    RESTORE_OMITS_NODE = "restore-omits-node"

    # The application loses writes that it has acknowledged.
    OVERWRITTEN_IN_PLACE = "overwritten-in-place"
    UNSYNCED_SQLITE = "unsynced-sqlite"
    UNSYNCED_FILE = "unsynced-file"
    UNSYNCED_RENAME = "unsynced-rename"
    JOB_NOT_QUEUED = "job-not-queued"
    QUEUE_LOSES_JOBS = "queue-loses-jobs"
    JOB_ACKNOWLEDGED_EARLY = "job-acknowledged-early"
    ANSWERS_BEFORE_COMMIT = "answers-before-commit"
    WRITES_NOT_SHOWN = "writes-not-shown"
    JOB_REDELIVERED_LATE = "job-redelivered-late"

    # A service does not follow its store.
    BLOCKED_CALL = "blocked-call"
    CALLER_STAYS_BROKEN = "caller-stays-broken"
    CALLER_LOSES_SUBSCRIPTION = "caller-loses-subscription"
    PROXY_MISSES_STORE = "proxy-misses-store"
    CALLER_STARTS_SLOWLY = "caller-starts-slowly"

    # A store does harm by itself.
    TWO_LEADERS = "two-leaders"
    STORE_WEAKNESS = "store-weakness"
    ONLY_COPY_DAMAGED = "only-copy-damaged"
    NODE_EXITED = "node-exited"

    UNRECORDED = "unrecorded"
    """Versions up to 0.10 stored only the sentences."""
