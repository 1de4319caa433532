"""Try straybit's own fix after the tests of a run, and offer it only if it keeps the data.

Theory of operation.

    failures    what the process of a failed test knows, and passes on without masks
    proposal    merges those into a patch, has it tried, and saves it if it is safe
    plan        the files through which that process and a second run of pytest talk
    second_run  starts that run, and reads its results
    patched     its plugin, which applies the fix to each new copy before a test begins

A second run keeps the repeated tests out of the first one's counts, cache and exit code.
Its copies begin as the original is, so its tests run on the data that the fix has moved.
"""
