"""The observations of a run, stored with it, and a judge that needs nothing else."""
