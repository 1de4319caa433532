"""`straybit disrupt`: check that each step of a test happens exactly once, despite faults.

    planner, short_plan     which faults to try, on the `sites` that baseline runs show
    places, claims          equal writes of different steps, and the writes of a claimed job
    link_plan, link_driver  the faults on a whole link, which come last
    judge                   which runs a trial needs
    driver                  runs the test, and reads the stores between its `steps`
    observer                turns messages and rows into the `history`
    rules/                  verdicts, from the history alone
    announcer               prints verdicts and their changes during the run
    recorder, gate          the journal, from which `files` makes the reports

Start at `explorer.py`.
"""
