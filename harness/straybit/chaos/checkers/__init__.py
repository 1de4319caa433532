"""Pure functions that answer one question each about a `TrialHistory`. They do no I/O."""
