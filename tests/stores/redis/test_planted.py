"""The contract for keys finds each defect that is planted in the driver of Redis."""

from contextlib import closing, suppress

from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import RelayedValues
from straybit.stores.catalog import driver_for
from straybit.stores.driver import Driver

from .._contract.planted import Defect, PlantedDefects
from .server import Redis

RedisDriver = driver_for("redis")
LISTING = "a_survey_lists_the_users_data_and_changes_nothing"
DECIDING = "a_survey_has_the_roles_and_decides_each_weakness"


class CutsValuesShort(RedisDriver):
    def put(self, key, value):
        super().put(key, value[:65_535])


class TrimsWhatItReads(RedisDriver):
    def read(self, keys):
        return {key: value.strip() for key, value in super().read(keys).items()}


class ReadsOnlyOneBatch(RedisDriver):
    def read(self, keys):
        return super().read(list(keys)[:1000])


class IgnoresTheCondition(RedisDriver):
    def put_if(self, key, value, expected):
        self.put(key, value)


class ComparesBeforeItWrites(RedisDriver):
    def put_if(self, key, value, expected):
        if self.get(key) != expected:
            raise UnmetError("the key has another value")
        self.put(key, value)


class RefusesAfterATimeout(RedisDriver):
    def add(self, key, value):
        try:
            super().add(key, value)
        except TimeoutError as error:
            raise RefusedError(str(error)) from None


class RefusesAfterALostReply(RedisDriver):
    def delete(self, key):
        try:
            super().delete(key)
        except OSError as error:
            raise RefusedError(str(error)) from None


class NeverRefuses(RedisDriver):
    def put(self, key, value):
        try:
            super().put(key, value)
        except RefusedError as error:
            raise OSError(str(error)) from None


class RepeatsAWrite(RedisDriver):
    def put(self, key, value):
        with suppress(OSError):
            return super().put(key, value)
        return super().put(key, value)


class KeepsItsConnection(RedisDriver):
    def _refuse_on_follower(self):
        """Otherwise the late reply would answer that question."""

    """Its socket is not readable between the requests, since the late reply comes later."""

    def _translate(self, error, began):
        return TimeoutError(str(error))


class TakesAFailedReadForNothing(RedisDriver):
    def read(self, keys):
        with suppress(OSError):
            return super().read(keys)
        return {}


class AsksThePrimaryFirst(RedisDriver):
    def read(self, keys):
        with suppress(OSError), closing(RedisDriver(self.run.nodes[0], self.timeout_s)) as primary:
            return primary.read(keys)
        return super().read(keys)


class DeniesItsCopy(RedisDriver):
    def read(self, keys):
        return RelayedValues(super().read(keys))


class AlwaysLeads(RedisDriver):
    def require_leader(self):
        self.ask("PING")


class IsAlwaysHealthy(RedisDriver):
    def require_health(self):
        with suppress(OSError):
            super().require_health()


class OverlooksItsPeer(RedisDriver):
    def require_health(self):
        self.ask("PING")


class RemovesOtherRuns(RedisDriver):
    def remove_data(self):
        for name in self.ask("KEYS", "straybit_????????:*"):
            self.ask("DEL", name)


class RemovesTheUsersKey(RedisDriver):
    def remove_data(self):
        super().remove_data()
        self.ask("DEL", self.run.name[:-1])


class LeavesAMark(RedisDriver):
    def surveyor(self):
        with suppress(RefusedError):
            self.ask("INCR", "surveys")
        return super().surveyor()


class SurveysNothing(RedisDriver):
    surveyor = Driver.surveyor


class TestDefects(PlantedDefects):
    server_type = Redis
    defects = (
        Defect(CutsValuesShort, "put_replaces_whole_values", "whole value: .* got .*65535 bytes"),
        Defect(TrimsWhatItReads, "read_returns_whole_values", "must return whole values"),
        Defect(ReadsOnlyOneBatch, "read_finds_each_of_many_keys", "must find each key"),
        Defect(ComparesBeforeItWrites, "only_one_of_two_equal_conditions_holds", "must be atomic"),
        Defect(IgnoresTheCondition, "if_match_needs_the_whole_value", "must raise UnmetError"),
        Defect(RefusesAfterATimeout, "a_late_reply_is_a_timeout", "a timeout is no refusal"),
        Defect(RefusesAfterALostReply, "a_lost_reply_is_no_refusal-DELETE", "is no refusal"),
        Defect(NeverRefuses, "a_write_that_is_not_sent_is_refused-PUT", "not sent is refused"),
        Defect(RepeatsAWrite, "a_lost_reply_is_no_refusal-PUT", "never repeat a write"),
        Defect(KeepsItsConnection, "a_late_reply_is_a_timeout", "not answer the next request"),
        Defect(TakesAFailedReadForNothing, "a_cut_reply_is_no_answer-SCAN", "fail, or else be"),
        Defect(AsksThePrimaryFirst, "a_read_shows_the_own_copy", "must not connect to the peer"),
        Defect(DeniesItsCopy, "read_denies_no_copy", "must not deny its replica"),
        Defect(AlwaysLeads, "only_the_leader_says_that_it_leads", "must say that it follows"),
        Defect(LeavesAMark, LISTING, "must change nothing"),
        Defect(SurveysNothing, DECIDING, "could not read `appendonly`"),
        Defect(IsAlwaysHealthy, "health_needs_the_node_and_its_peer", "is down is unhealthy"),
        Defect(OverlooksItsPeer, "health_needs_the_node_and_its_peer", "without its peer"),
        Defect(RemovesOtherRuns, "only_the_data_of_the_run_is_removed", "leave the data of others"),
        Defect(RemovesTheUsersKey, "only_the_data_of_the_run_is_removed", "others: .*the user's"),
    )
