"""The journal of a run, and the result that is computed from it."""
