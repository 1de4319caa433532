"""Run one service of the application that CASE names: python3 -m cases SERVICE"""

import sys
from importlib import import_module

from . import CASE

application = import_module(f"cases.{CASE}")
getattr(application, sys.argv[1])()
