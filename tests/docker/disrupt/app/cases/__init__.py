"""Small applications with one known defect each. FIXED=yes fixes it.

A module is one application, and its functions `web`, `worker`, `bank` and `catalogue` are services.
"""

import os

CASE, _, VARIANT = os.environ["CASE"].partition("-")
FIXED = os.environ["FIXED"] == "yes"
