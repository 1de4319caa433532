"""Passwords are hidden in whatever is shown."""

from straybit.passwords import Secrets, without_password, without_passwords


def test_a_secret_that_contains_another_one_is_hidden_whole():
    """Hiding the shorter one first would show the rest of the longer one."""
    secrets = Secrets(
        [("DB_PASSWORD", "hunter22"), ("API_TOKEN", "hunter22-and-more"), ("USER", "somebody")]
    )
    assert (
        secrets.mask("somebody sent hunter22-and-more, then hunter22")
        == "somebody sent ***, then ***"
    )


def test_a_password_in_a_url_is_known_in_both_spellings():
    """A service may log the password after it has decoded the URL."""
    secrets = Secrets([("URL", "redis://shop:red%20apples@db")])
    assert secrets.mask("red%20apples or red apples") == "*** or ***"


def test_settings_and_commands_are_shown_without_passwords():
    """A password is found before an @, and in the word after its option."""
    assert without_password("shop:hunter22@tcp(db:3306)/shop") == "shop:***@tcp(db:3306)/shop"
    assert without_passwords(["dump", "--password", "hunter22", "shop"]) == (
        "dump",
        "--password",
        "***",
        "shop",
    )
    assert without_passwords([]) == ()
