"""The condition of each weakness fits what real servers say."""

import pytest

from straybit.stores.catalog import known_stores
from straybit.stores.weaknesses import Presence, assess

from .recordings import STORES, recordings_of
from .surveys import read_surveys

DRIVEN = {store.kind: store for store in known_stores() if store.kind}


@pytest.mark.parametrize("kind", DRIVEN)
def test_each_condition_holds_in_one_recorded_survey_and_not_in_another(kind):
    """A misspelt name or value would never name its cause, or always."""
    surveys = read_surveys(kind)
    for recording in recordings_of(STORES / kind):
        surveys += recording.read_histories()[0].surveys

    for weakness in DRIVEN[kind].weaknesses:
        if weakness.when:
            found = {assess(weakness, survey).presence for survey in surveys}
            assert found >= {Presence.SHOWN, Presence.RULED_OUT}, weakness.when
