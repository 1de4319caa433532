"""Run a user's commands for a backup and a restore, where they can harm nothing.

A real script prunes old backups and uploads new ones, and a database archives its log by itself.
So a drill only runs on a sealed copy, which is discarded afterwards.
"""
