"""Short waits for servers that do nothing between requests,
so that waiting longer would show nothing more.
"""

BUDGETS = {"detected": 0.5, "recovered": 0.5}


def quick(system):
    """Shorten the waits of a system's trials, and return the system."""

    def go_on():
        system.backend.clock.pause(0.1)
        yield None

    system.go_on, system.steady_s, system.trial_budgets = go_on, 0.0, BUDGETS
    return system
