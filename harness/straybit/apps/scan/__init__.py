"""Repeat a user's own tests, or any command, flipping one bit each time, and report who noticed.

Start with `session`, which explains how the modules work together.
"""
