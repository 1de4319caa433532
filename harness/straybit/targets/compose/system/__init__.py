"""A running application as trials see it, built from its containers, links, disks and evidence.

`host` is the backend of trials. `observed` adds what trials can find out about it.
`system` adds the traffic, with its `baseline` and `renewal`, and `nodes` adapts that to clusters.
`present_test` has what changes from one test to the next.
`traffic_runs` runs the traffic and reads the state, and `node_logs` quotes the logs.
`first_try` checks the description, and `data` and `data_commands` find the stores.
`volume_rot` and `node_disks` apply the faults of disks, and `replacements` judges new containers.
`unnamed_checks` suggests patterns for `checks` after a trial.
"""
