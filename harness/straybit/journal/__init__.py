"""The journal of a run, and the result that is computed from it."""

from straybit.compat.modules import finder_of

__getattr__ = finder_of(__name__)
