"""Store a random price as a Decimal128 with pymongo, and read it back."""

import os

from bson import Decimal128
from prices import random_price
from pymongo import MongoClient

with MongoClient(os.environ["MONGODB_URL"]) as client:
    orders = client.shop.orders
    order = orders.insert_one({"price": Decimal128(random_price())})
    print("got", orders.find_one(order.inserted_id)["price"])
