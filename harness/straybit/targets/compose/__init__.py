"""Any compose application behind proxies, for trials and for `straybit follow`.

This package is a stack. Each part imports only from the rows below its own:

    target, cluster         the entry points: start a system, and build the fixture `cluster`
    backups                 run the commands of a backup and a restore, in a copy
    maintenance, drafting   upgrades, reboots and changes of members; `straybit init --file`
    recording               record a visit to a copy, and learn its requests
    session                 put the proxies in for one run, and leave the application as it was
    launch, patching        start the application or a copy; the patch of a fix
    copying                 read the original, and make a copy of it
    system                  the backend and the system that trials see
    writes                  follow an id through the application, and say where it was lost
    own_data                compare the application's files and SQLite, and read its statements
    evidence, callers       read logs, states and messages; watch the application
    store_drivers           connect the driver of each known store to its containers
    disks                   find the data in a copy's volumes, and damage it
    attach, fallback        the two ways to put proxies between the services
    network                 the names of nodes and links, and the traffic on these
    containers              find, stop and start containers, and run commands in them
    description             read the compose file and its `x-straybit`
    errors                  the errors that callers handle separately

If a module needs something from a higher row, pass that in, or move the module up.
`tests/unit/test_arrows.py` enforces this order.
"""
