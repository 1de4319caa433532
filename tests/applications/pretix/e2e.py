"""Log in as a customer, choose a price for a ticket, and find the ticket in the cart."""

import os
import random
import re
import time

import requests

SITE = f"http://127.0.0.1:{os.environ['PORT']}"

session = requests.Session()


def call(method, path, **options):
    response = session.request(method, SITE + path, timeout=30, **options)
    response.raise_for_status()
    return response


def csrf(page):
    return {"csrfmiddlewaretoken": re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', page)[1]}


login = call("GET", "/club/account/login").text
account = {"email": "ada@example.com", "password": "correct-horse"}
shop = call("POST", "/club/account/login?next=/club/gala/", data=account | csrf(login)).text
assert "Log out" in shop

price = f"{random.randrange(1000, 10000) / 100:.2f}"
ticket = re.search(r'name="item_(\d+)"', shop)[1]
choice = {f"item_{ticket}": 1, f"price_{ticket}": price, "ajax": 1}
task = call("POST", "/club/gala/cart/add", data=choice | csrf(shop)).json()

status_url = task["check_url"]
deadline = time.monotonic() + 30
while not task["ready"] and time.monotonic() < deadline:
    task = call("GET", status_url).json()  # the server waits before it answers
assert task.get("success"), task

cart = call("GET", "/club/gala/").text
assert f"€{price}" in cart, re.findall(r"€[\d.,]+", cart)
