"""One flip on a running system, from steady state back to steady state."""

from straybit.compat.modules import finder_of

__getattr__ = finder_of(__name__)
