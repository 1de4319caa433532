"""Log in to a new project in Chromium, add a bill, and find it in the list."""

import os
import random
import secrets
import shutil

import requests
from playwright.sync_api import sync_playwright

SITE = f"http://127.0.0.1:{os.environ['PORT']}"
PASSWORD = "correct-horse"

project = f"trip-{secrets.token_hex(4)}"
amount = f"{random.randrange(1000, 10000) / 100:.2f}"

settings = {"id": project, "name": project, "password": PASSWORD, "contact_email": "a@example.com"}
requests.post(f"{SITE}/api/projects", data=settings, timeout=60).raise_for_status()
for name in ("Ada", "Bob"):
    members = f"{SITE}/api/projects/{project}/members"
    added = requests.post(members, data={"name": name}, auth=(project, PASSWORD), timeout=20)
    added.raise_for_status()

with sync_playwright() as playwright:
    chromium = shutil.which("chromium")
    browser = playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu"])
    page = browser.new_page(reduced_motion="reduce")
    page.set_default_timeout(15_000)

    page.goto(f"{SITE}/{project}/")
    page.fill("#password", PASSWORD)
    page.press("#password", "Enter")

    page.wait_for_url(f"**/{project}/")
    page.click("#new-bill a")
    page.fill("#what", "Groceries")
    page.select_option("#payer", label="Ada")
    page.fill("#amount", amount)
    page.press("#amount", "Enter")

    row = page.locator("#bill_table tbody tr").inner_text()
    assert "Groceries" in row, row
    assert amount in row, row
