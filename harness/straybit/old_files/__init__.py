"""Readers of the files that earlier versions stored, with one module for each format.

The code that opens today's format of a file calls the reader of its earlier ones.
"""
