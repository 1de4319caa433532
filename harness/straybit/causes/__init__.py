"""Every cause that straybit can name, with its remedy. This package does no I/O.

    kinds       all kinds of cause
    ranking     the one table that orders a run's failures, and the causes of each
    records     `Cause`, `Remedy` and `Defect`
    changes     the typed changes to a compose file, and the steps that keep the data
    fix         the changes and the steps of all causes of a run
    wording     the lines that a failure shows

The other modules have one function for each cause, which takes facts and returns a `Cause`:
`starts`, `stops`, `volumes`, `updates`, `versions`, `callers`, `writes`, `backups` and `stores`.
The code that has the evidence decides which of them applies.
Nothing reads a sentence back, so any of them can be reworded.
"""
