"""The stores that straybit knows. Each is a folder with `facts.toml`, and most have a `driver.py`.

`catalog` finds the folders, `facts` describes their files, and `roles` recognises their processes.
`settings` has what a description says about a store, and `driver` what all drivers do alike.
Nothing here uses compose or Docker: a `node` is an address, a login, and a way to run a command.
"""
