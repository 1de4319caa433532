"""`straybit init --file`: watch an application, and draft a chaos suite for it.

`watch` attaches, and gathers the facts of `seen`: `recognition` finds the programs that
`straybit.stores` describes, and `driver_tryout`, `tryout` and `s3_tryout` try their logins,
commands and keys. `disk_survey` finds their data.
From these facts, `description` and `draft` write the two files, without any I/O.
Each `*_tests` module adds one family of tests to the `outline`, and their text is in `templates`.
"""
