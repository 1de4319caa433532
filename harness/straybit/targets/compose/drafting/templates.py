"""The text of each test that `init` can draft."""

HEAD = '''\
"""Faults for the application that straybit.yaml describes. Run them with `straybit test`.

Wrong or lost data fails any of these tests, without an assertion.
"""

import pytest

pytest.importorskip("straybit")  # your project's own pytest need not have it
'''
NOT_TESTED = """
# Each run ends with these lines. Remove one once you have written its test, or need none.
straybit_not_tested = [
{lines}]
"""
NOT_APPLICABLE = """
# These could never apply here, so only the report lists them.
straybit_not_applicable = [
{lines}]
"""
MD5_TEST = """
def test_md5_rejects_a_changed_upload{suffix}(cluster):
    fault = {fault}
    with cluster.trial(fault, checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")  # nothing wrong was stored or returned
"""
CRC_TEST = """
def test_the_crc_rejects_a_flipped_bit{suffix}(cluster):
    flip = {flip}
    with cluster.trial(flip) as trial:
        trial.expect_detected(by="{check}")
"""
KILL_TEST = """
def test_a_killed_node_comes_back{suffix}(cluster):
    node = {node}
    with cluster.trial({fault}{workload}) as trial:
        {wait}
    trial.expect_recovered()
{more}"""
ROLL_TEST = """
def test_a_rolling_restart_loses_nothing{suffix}(cluster):
    with cluster.trial(RollingRestart({nodes})) as trial:  # image="NAME" makes it an upgrade
        pass
    trial.expect_recovered()
    # To limit the time without a successful write, add trial.expect_outage(at_most_s=5)
"""
DOWN_TEST = """
def test_the_data_survives_down_and_up{suffix}(cluster):
    with cluster.trial(DownAndUp({nodes})) as trial:
        trial.watch(1)  # then they get new containers, as after `docker compose down` and `up`
    trial.expect_recovered()
"""
PARTITION_TEST = """
def test_a_partition_heals{suffix}(cluster):
    node = {node}
    with cluster.trial({fault}{workload}) as trial:
        {wait}
        # If another node is meant to take over, require that with trial.expect_available()
    trial.expect_recovered()
{more}"""
FAILOVER_TEST = """
def test_a_failover_loses_nothing{suffix}(cluster):
    node = {node}
    with cluster.trial({fault}{workload}) as trial:
        {wait}
    trial.expect_recovered()
{more}"""
MIXED_WORKLOAD = ', workload="mixed"'
TRANSACTIONS = ', workload="transactions"'
BOTH_WORKLOADS = ', workload=["mixed", "transactions"]'
ISOLATION = """\
    trial.expect_isolation()  # the level in force. If you rely on more, pass "serializable"
"""
LOG_PROMISES = """\
    # If your application relies on them, add trial.expect_no_duplicates(), trial.expect_in_order()
"""
AWAIT_SUCCESSOR = "trial.expect_available()  # it stays dead until another node takes writes"
AWAIT_CALLERS = "trial.expect_available(callers=True)  # it stays dead until all have followed"
AWAIT_FAILOVER = """\
trial.expect_available()  # another node takes writes, within the budget `recovered`
        trial.watch(3)"""
COORDINATOR_TEST = """
def test_an_outage_of_the_coordinator_loses_nothing{suffix}(cluster):
    with cluster.trial({fault}) as trial:
        trial.watch({seconds})  # seconds; make it longer than the lease of the leader
    trial.expect_recovered()
"""
FULL_COPY_TEST = """
def test_a_node_catches_up_from_a_full_copy{suffix}(cluster):
    node = cluster.follower({group})
    with cluster.trial({kind}(node)) as trial:
        trial.outrun_log()  # writes until the others have dropped the log that it lacks
    trial.expect_recovered()
"""
BACKUP_TESTS = """
def test_the_backup_restores{suffix}(cluster):
    with cluster.trial(Disaster({store})) as trial:  # back up under load, lose all data, restore
        pass
    trial.expect_restored(within_s=120)


@pytest.mark.parametrize("interrupt", ["kill", "full disk"])
def test_an_interrupted_backup_fails_or_restores{suffix}(cluster, interrupt):
    with cluster.trial(Disaster({store}, interrupt=interrupt)) as trial:
        pass
    trial.expect_restored(within_s=120)
"""
WITHOUT_BACKUPS = """
# Once straybit.yaml has your commands under `backups`, delete the line about backups from
# straybit_not_tested, and remove the `#` below.
{lines}"""
STORM_TEST = """
def test_a_storm_does_no_harm{suffix}(cluster):
    # It begins with the faults that no other test here has, and has time for a few of them.
    # At night, add --straybit-storm=10m --straybit-seed=random
    with cluster.trial(Storm(seconds=45, nodes={nodes})):
        pass  # after each round of faults, the cluster must recover in time, with all its data
"""
LINEARIZABLE = "trial.expect_linearizable()  # {store} promises this"
NO_KNOWN_PROMISE = """\
# If your store promises more, add trial.expect_fresh_reads(), trial.expect_linearizable()"""
NO_KNOWN_PROMISE_OF_S3 = f"""{NO_KNOWN_PROMISE}
    # or, for S3, trial.expect_fresh_listings()."""
ROT_TEST = """
def test_bit_rot_reaches_no_client{suffix}(cluster):
    node = {node}
    with cluster.trial({fault}) as trial:
        {body}
"""
POWER_TEST = """
def test_a_power_failure_loses_nothing{suffix}(cluster):
    for _ in range(3):  # a store that syncs on a timer may survive one by luck
        with cluster.trial(PowerLoss("{nodes}")) as trial:
            trial.watch(1)  # the power fails at the end of the block
        trial.expect_recovered()
"""
REBOOT_TEST = """
def test_a_reboot_after_a_power_failure_loses_nothing(cluster):
    # Only the services with a `restart` policy come back, and they ignore `depends_on`.
    with cluster.trial(Reboot()) as trial:
        trial.watch(1)  # the power fails at the end of the block
    trial.expect_recovered()
"""
REBOOT_WITH_STORES_TEST = """
def test_a_reboot_after_a_power_failure_loses_nothing(cluster):
    # Only the services with a `restart` policy come back, and they ignore `depends_on`.
    for seconds in (8, 0, 0):  # a store that syncs on a timer may survive one by luck
        with cluster.trial(Reboot(stores_late_s=seconds)) as trial:
            trial.watch(1)  # the power fails at the end of the block
        trial.expect_recovered()
"""
ORDERLY_REBOOT_TEST = """
def test_all_comes_back_after_an_orderly_reboot(cluster):
    # `restart: on-failure` does not start a service that has stopped without an error.
    with cluster.trial(OrderlyReboot()) as trial:
        trial.watch(1)  # the machine shuts down at the end of the block
    trial.expect_recovered()
"""
WHOLE_DOWN_TEST = """
def test_the_application_survives_down_and_up(cluster):
    with cluster.trial(DownAndUp()) as trial:
        trial.watch(1)  # then `docker compose down` and `up` run, with your jobs and hooks
    trial.expect_recovered()
"""
NEXT_UPDATE_TEST = """
def test_the_next_update_keeps_the_data(cluster):
    # `docker compose up` with the images that you have pulled, and the settings of your files.
    cluster.rehearse_update()  # to require a way back to the old images, add must_go_back=True
"""
KILLED_UPDATE_TEST = """
def test_the_next_update_survives_a_kill(cluster):
    # The same, but its migration is killed in the middle. The next `up` must finish it.
    cluster.rehearse_update(kill_migration=True)
"""
UPDATE_TEST = """
def test_an_update_breaks_no_caller{suffix}(cluster):
    with cluster.trial(Update({service})) as trial:  # a new container, at another address
        pass
    trial.expect_recovered()
"""
SERVICE_KILL_TEST = """
@pytest.mark.with_writes
def test_a_killed_service_loses_no_write{suffix}(cluster):
    with cluster.trial(Kill({service})) as trial:  # in a rush of writes, so that it holds one
        trial.watch(1)
    trial.expect_recovered()
"""
QUEUE_TEST = """
@pytest.mark.with_writes
def test_a_killed_queue_loses_no_waiting_job{suffix}(cluster):
    # A worker that keeps up leaves nothing in its queue, so it stops first.
    stop = Step(Restart({worker}), for_s=4)
    with cluster.trial(stop, Step(Kill({store}), at_s=2, for_s=1)) as trial:
        pass
    trial.expect_recovered()
"""
FULL_DISK_TEST = """
@pytest.mark.with_writes
def test_a_full_disk_loses_no_write{suffix}(cluster):
    if reason := cluster.missing_writes({service}):
        pytest.skip(reason)
    with cluster.trial(FullDisk({service})) as trial:
        trial.watch(1)
    trial.expect_recovered()
"""
WITH_USERS_READ = """\
# The node has restarted. If `read` asks a leader, make this node the leader here,
        # with cluster.exec. Otherwise, a pass says nothing about its replica.
        {rest}"""
MESSAGE_TEST = """
def test_a_flipped_bit_does_no_harm{suffix}(cluster):
    flip = {flip}
    with cluster.trial(flip) as trial:
        {expectation}
    trial.expect_contained()
"""
WRITE_TEST = """
def test_a_changed_write_is_not_stored{suffix}(cluster):
    # This comes last, because a cluster that fails it may stay damaged.
    with cluster.trial(BitFlip("{group}:{group}", write=True)) as trial:
        {expectation}
"""
ORDER = (
    REBOOT_TEST,
    REBOOT_WITH_STORES_TEST,
    WHOLE_DOWN_TEST,
    ORDERLY_REBOOT_TEST,
    NEXT_UPDATE_TEST,
    KILLED_UPDATE_TEST,
    UPDATE_TEST,
    SERVICE_KILL_TEST,
    QUEUE_TEST,
    FULL_DISK_TEST,
    MD5_TEST,
    CRC_TEST,
    KILL_TEST,
    FAILOVER_TEST,
    ROLL_TEST,
    POWER_TEST,
    ROT_TEST,
    DOWN_TEST,
    FULL_COPY_TEST,
    PARTITION_TEST,
    COORDINATOR_TEST,
    BACKUP_TESTS,
    STORM_TEST,
    MESSAGE_TEST,
    WRITE_TEST,
)
"""The templates in the order of the drafted tests: the application's, then its stores'.

Within each part, the quickest tests and those that fail most often come first. The last three may
leave the services damaged if they fail.
"""
FAULTS = (
    "BitFlip",
    "BitRot",
    "Disaster",
    "DownAndUp",
    "FaultyBalancer",
    "FullDisk",
    "Isolate",
    "Kill",
    "OrderlyReboot",
    "Pause",
    "PowerLoss",
    "Reboot",
    "Restart",
    "RollingRestart",
    "Step",
    "Storm",
    "Update",
)
