"""`straybit disrupt`: whether an order happens exactly once, and how long recovery takes.

Start reading at `explorer.py`.
"""
