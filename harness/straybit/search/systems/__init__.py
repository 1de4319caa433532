"""Ready-made systems for `straybit check SYSTEM`; docs/applications/check.md describes them.

`survey` and `s3` prepare a check, and `findings` judges the results.
`replicated` has the base class of the systems.
"""
