"""The experiment loop that all commands share, and the drivers that run their subjects.

Start with `loop`. `model` has its four roles, and `confirm` the rules for repeating a flip.
"""
