"""`straybit disrupt` on the applications in app/, whose defects are known by construction."""

from dataclasses import dataclass

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.proof, pytest.mark.timeout(3600)]

BANK = ("--state", "bank=cat /ledger")
NO_INVOICES = ("--reset", "db=psql -U postgres -qc 'DELETE FROM invoice'")
OPENING_BALANCES = ("--reset", "db=psql -U postgres -qc 'UPDATE account SET cents = 500000'")
LEDGER = ("--state", "web=cat /ledger")
EMPTY_LEDGER = ("--reset", "web=truncate --size 0 /ledger")

# Half of the applications have no reset.
OPTIONS = {
    "charge": BANK,
    "charge-audited": (*BANK, "--exclude", "bank=attempt"),
    "count": (),
    "commit": (),
    "transfer": OPENING_BALANCES,
    "fetch": LEDGER + EMPTY_LEDGER,
    "queue": NO_INVOICES,
    "queue-patient": NO_INVOICES,
    "rabbitmq": NO_INVOICES,
    "grpc": BANK,
}


@dataclass(frozen=True)
class Defect:
    """A finding that an application must get."""

    caller: str
    callee: str
    fault: str
    verdict: str


DEFECTS = {
    "charge": Defect("web", "bank", "reply lost", "duplicated"),
    "count": Defect("web", "redis", "reply lost", "duplicated"),
    "commit": Defect("web", "db", "reply lost", "duplicated"),
    "transfer": Defect("web", "db", "reply lost", "partial"),
    "fetch": Defect("web", "catalogue", "reply cut", "wrong"),
    "queue": Defect("worker", "redis", "reply lost", "lost"),
    "rabbitmq": Defect("worker", "broker", "reply lost", "lost"),
    "grpc": Defect("web", "bank", "reply lost", "duplicated"),
}

# On a busy machine, a killed service can take longer than the default budget to start.
TWIN_OPTIONS = ("--budget", "15s")
MIN_CONTROL_RUNS = 100


@pytest.mark.parametrize("case", DEFECTS)
def test_the_defect_is_found(start_case, case):
    """The default plan finds the planted defect, and the application works afterwards."""
    application = start_case(case, fixed=False)

    answer = application.disrupt(*OPTIONS[case])

    findings = {
        Defect(finding["caller"], finding["callee"], finding["fault"], finding["verdict"])
        for finding in answer.findings
    }
    assert DEFECTS[case] in findings
    assert application.takes_orders()


@pytest.mark.parametrize("case", DEFECTS)
def test_the_fixed_twin_takes_the_fault(start_case, case):
    """The fault that shows the defect gives no finding once that is fixed."""
    application = start_case(case, fixed=True)
    defect = DEFECTS[case]

    only = ["--only", f"{defect.caller} {defect.callee} {defect.fault}"]
    answer = application.disrupt(*OPTIONS[case], *TWIN_OPTIONS, *only)

    assert answer.findings == []
    assert answer.verdicts & {"survived", "failed"}


@pytest.mark.parametrize("case", [*DEFECTS, "charge-audited"])
def test_the_fixed_twin_has_no_finding(start_case, case):
    """A correct application gets no finding, three times in a row."""
    application = start_case(case, fixed=True)

    for _ in range(3):
        answer = application.disrupt(*OPTIONS[case], *TWIN_OPTIONS)
        assert answer.findings == []
        assert answer.verdicts & {"survived", "failed"}


@pytest.mark.parametrize(("budget", "verdict"), [("5s", "slow"), ("15s", "survived")])
def test_late_work_is_not_lost(start_case, budget, verdict):
    """A worker that pauses for 10 s after an error is slow, unless the budget allows for that."""
    application = start_case("queue-patient", fixed=True)

    only = ["--only", "BLMOVE reply lost"]
    answer = application.disrupt(*OPTIONS["queue-patient"], *only, "--budget", budget)

    assert answer.verdicts == {verdict}


def test_control_runs_have_no_finding(start_case):
    """Without faults, even the defective applications get no finding in 100 runs."""
    runs = 0
    for case in DEFECTS:
        application = start_case(case, fixed=False)
        answer = application.disrupt(*OPTIONS[case], "--control", "--all", "--budget", "15s")
        application.compose("stop", "--timeout", "1")
        assert answer.findings == [], case
        runs += len(answer.disruptions)

    assert runs >= MIN_CONTROL_RUNS
