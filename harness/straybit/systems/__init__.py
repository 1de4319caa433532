"""Ready-made systems for `straybit check SYSTEM`; docs/systems.md has the results.

`survey` and `s3` prepare a check, and `findings` judges it. `replicated` is the base of a system.
"""
