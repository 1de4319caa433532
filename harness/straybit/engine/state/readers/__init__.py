"""One `RowReader` for each kind of store. A wire names its reader in `ProtocolInfo.row_reader`.

- `access` is what a reader is given, and `logins` finds users and passwords in settings.
- `mirror` keeps a compressed copy of the rows in memory, and finds those that have changed.
- `cells` converts values to text, in the same way for all stores.
"""
