"""What a compose application must know about the test that uses it now."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.chaos.trial.workloads import Workloads


@dataclass(frozen=True, kw_only=True)
class PresentTest:
    """Facts about the running pytest test, such as whether it has clients that write data.

    The default values stand for the time before the first test.
    """

    workloads: Workloads | None = None
    brings_clients: bool = False
    """Whether the test's fixtures have clients or traffic of their own."""
    has_company: bool = False
    """Whether other tests may run beside this one, on other copies."""

    @property
    def has_clients(self) -> bool:
        """Whether the running test writes data, with its own clients or through a workload."""
        return self.brings_clients or bool(self.workloads and self.workloads.stores_in_use)

    @property
    def has_data(self) -> bool:
        """Whether the running test's workloads have stored data that they may read back."""
        return self.workloads is not None and self.workloads.has_data
