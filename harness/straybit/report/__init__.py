"""Reports of a run, made from its journal alone. `write.py` is the place to start."""
