"""The end-to-end test of the application in compose.yaml."""

import os

from app import order

os.environ["BROKER_URL"] = f"toyq://127.0.0.1:{os.environ['PORT']}"
order()
