"""Forms of the interface that only earlier versions document,
so that programs written for them keep working.

Each module names the version that an entry is for, and translates it into today's form.
The code that does the work knows nothing of this, apart from the one line that calls it.
"""
