"""Backward compatibility, so that programs written for earlier versions keep working.

Each entry names the version that it is for, and translates that interface into the current one.
The rest of the code needs only one line to use an entry.
"""
