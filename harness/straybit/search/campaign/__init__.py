"""Campaigns: many trials over a space of flips, ending in a map of dangerous bits.

- `space` lists the bits of a message and plans which to flip.
- `conduct` runs the plan and records every outcome.
- `map` summarises the outcomes.
- `files` writes the map and the reports.
"""
