"""The data that a system stores: read it, and compare it with baseline runs.

- `stores` reads the changes of an application's stores, as `rows`.
- `masking`, `effects` and `usual` compare such changes between runs, for `disrupt` and `follow`.
- `pairing` finds the versions of a row that has no key.
- `sources` reads it as named facts, from a server, a folder or a command.
- `facts` compares it for checks. It ignores whatever varied between baseline runs.
- `large` keeps the content of a large file or output on disk, and finds the pieces that differ.
- `lines` compares it for compose applications, as rows in any order. It ignores only ids and
  times, and refuses data in which anything else varies.
"""
