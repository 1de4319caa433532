"""What a user of each product does in Chromium: log in, save one thing, and look at it.

`straybit record` runs this as its browser, with a product and a kind of write before its options.
If a step fails, the page stays in straybit-out/visits as a picture and as HTML.
"""

from __future__ import annotations

import sys
import traceback
from collections.abc import Callable
from typing import TYPE_CHECKING

from product import PASSWORD, ROOT

if TYPE_CHECKING:
    from playwright.sync_api import FilePayload, Page

OUTPUTS = ROOT / "straybit-out/visits"
TIMEOUT_MS = 60_000
MINUTES: FilePayload = {
    "name": "minutes.txt",
    "mimeType": "text/plain",
    "buffer": b"The minutes of our meeting in Lisbon\n",
}


def log_in(page: Page, user_field: str, user: str) -> None:
    page.fill(user_field, user)
    page.fill("input[type=password]", PASSWORD)
    with page.expect_navigation():
        page.keyboard.press("Enter")


# -- Gitea -----------------------------------------------------------------------------------------


def open_repository(page: Page) -> None:
    page.click("a[href^='/user/login']")
    log_in(page, "[name=user_name]", "tester")
    page.click("a[href='/tester/notes']:visible")


def gitea_issue(page: Page, word: str) -> None:
    open_repository(page)
    page.click("a[href='/tester/notes/issues']")
    page.click("a[href*='/issues/new']")
    page.fill("[name=title]", f"The printer {word} is on fire")
    page.fill("textarea[name=content]", "It has happened again.")
    page.click("button:has-text('Create Issue')")
    page.wait_for_url(lambda url: url[-1].isdigit())


def gitea_commit(page: Page, _: str) -> None:
    open_repository(page)
    page.click("text=Add File")
    page.click("a[href*='/_upload/']")
    with page.expect_response("**/upload-file*"):
        page.set_input_files("input[type=file]", MINUTES)
    page.click("#commit-button")
    page.click("a[href$='/minutes.txt']:visible")
    page.wait_for_selector("text=Lisbon")


# -- MediaWiki -------------------------------------------------------------------------------------


def enter_wiki(page: Page) -> None:
    page.click("#pt-login a")
    log_in(page, "[name=wpName]", "Tester")


def mediawiki_page(page: Page, word: str) -> None:
    enter_wiki(page)
    page.fill("#searchInput", "Opening hours")
    page.keyboard.press("Enter")
    page.click(".mw-search-createlink a.new")
    page.fill("#wpTextbox1", f"We open at nine, says {word}.")
    page.click("#wpSave")
    page.wait_for_selector(f".mw-parser-output >> text={word}")


def mediawiki_upload(page: Page, _: str) -> None:
    enter_wiki(page)
    page.click("#t-upload a")
    page.wait_for_load_state("networkidle")
    page.set_input_files("#wpUploadFile", MINUTES)
    page.click("[name=wpUpload]")
    page.click(".fullMedia a")
    page.wait_for_selector("text=Lisbon")


# -- Redmine ---------------------------------------------------------------------------------------


def open_project(page: Page) -> None:
    page.click("a.login")
    log_in(page, "#username", "admin")
    page.click("a.projects")
    page.click("#content a[href='/projects/hotel']")


def redmine_issue(page: Page, word: str) -> None:
    open_project(page)
    page.click("#main-menu a.issues")
    page.click("#content a.new-issue")
    page.fill("#issue_subject", f"The printer {word} is on fire")
    page.click("#issue-form [name=commit]")
    page.wait_for_selector("#flash_notice")


def redmine_upload(page: Page, _: str) -> None:
    open_project(page)
    page.click("#main-menu a.files")
    page.click("#content a.icon-add")
    page.wait_for_load_state()
    with page.expect_response("**/uploads.js*"):
        page.set_input_files("input[type=file]", MINUTES)
    page.click("#content [name=commit]")
    page.click("a:text('minutes.txt')")
    page.wait_for_selector("text=Lisbon")


# -- WordPress -------------------------------------------------------------------------------------


def open_dashboard(page: Page) -> None:
    page.goto(f"{page.url}wp-admin/index.php")
    page.wait_for_selector("#user_login:focus")
    log_in(page, "#user_login", "tester")


def wordpress_upload(page: Page, _: str) -> None:
    open_dashboard(page)
    page.click("#menu-media > a")
    page.wait_for_load_state("networkidle")
    with page.expect_response("**/async-upload.php"):
        page.locator("input[type=file]").last.set_input_files(MINUTES)
    page.click("li.attachment[aria-label=minutes]")
    page.goto(page.input_value("#attachment-details-two-column-copy-link"))
    page.wait_for_selector("text=Lisbon")


STEPS: dict[str, dict[str, Callable[[Page, str], None]]] = {
    "gitea": {"issue": gitea_issue, "commit": gitea_commit},
    "mediawiki": {"page": mediawiki_page, "upload": mediawiki_upload},
    "redmine": {"issue": redmine_issue, "upload": redmine_upload},
    "wordpress": {"upload": wordpress_upload},
}
"""Node-RED has none, since its editor sends all flows, which would replace a copy's old data."""


def main() -> None:
    from playwright.sync_api import sync_playwright  # noqa: PLC0415 - tests only need STEPS

    name, kind, profile, *options, start_page = sys.argv[1:]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch_persistent_context(
            profile.partition("=")[2], executable_path="/usr/bin/chromium", args=options
        )
        page = browser.new_page()
        page.set_default_timeout(TIMEOUT_MS)
        try:
            page.goto(start_page)
            word = page.inner_text("b")
            page.goto(page.inner_text("a"))
            STEPS[name][kind](page, word)
            page.wait_for_load_state()
        except Exception:
            (OUTPUTS / name / f"{kind}.html").write_text(
                f"{traceback.format_exc()}{page.content()}"
            )
            page.screenshot(path=OUTPUTS / name / f"{kind}.png")
            raise
        browser.close()


if __name__ == "__main__":
    main()
