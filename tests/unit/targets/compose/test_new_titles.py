"""A new image may word the title of a page differently, which is a gap and no failure."""

from types import SimpleNamespace

import pytest

from straybit.targets.compose.callers.answers import PageAnswer
from straybit.targets.compose.callers.check import ServiceCheck
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.description.description import Description


class Shop:
    """Stands for the services, and for the client of their pages."""

    sites = ()

    def __init__(self):
        self.description = Description(callers={"web": CallerSettings(get="80/")})
        self.application = self
        self.clock = SimpleNamespace(from_unix=float)
        self.check = ServiceCheck("web", self, traffic=None, pages=self)

    def run(self, image, title, status=200):
        """Let a container of that image answer, and return the problems that the check finds."""
        self.image = image
        self.answer = PageAnswer.of_reply(status, "", f"<title>{title}</title>")
        return self.check.find_absence() or self.check.find_failures()

    def begin_trial(self):
        self.check.forget_pages()
        self.check.learn_pages()

    def id_of(self, name):
        return name

    def inspect(self, id):
        state = SimpleNamespace(status="running", started_unix=0)
        return SimpleNamespace(image=self.image, state=state)

    def get(self, name, page):
        return self.answer

    def is_from_proxy(self, name, page, answer):
        return False

    def site_of(self, name, page):
        return None


@pytest.fixture
def shop(monkeypatch):
    """Its first image has the title "Shop", and no health check."""
    healthy = SimpleNamespace(has_command=lambda _: False, failure_of=lambda _: None)
    monkeypatch.setattr("straybit.targets.compose.callers.check.ContainerHealth", lambda _: healthy)
    shop = Shop()
    shop.run("old", "Shop")
    shop.begin_trial()
    return shop


def test_another_title_of_a_new_image_is_a_gap(shop):
    """It ends if the title was only that of a page for the start."""
    assert not shop.run("new", "Our shop")
    (gap,) = shop.check.new_titles.values()
    assert gap.name == "update:web:title:/"
    assert 'the title "Our shop" instead of the title "Shop"' in gap.sentence

    assert not shop.run("new", "Shop")
    assert not shop.check.new_titles


@pytest.mark.parametrize(("image", "status"), [("old", 200), ("new", 404)])
def test_any_other_change_is_a_problem(shop, image, status):
    """The same image owes its title, and a new one its status."""
    assert shop.run(image, "Set-up", status)


def test_the_old_image_owes_its_own_title_on_the_way_back(shop):
    """It may refuse the updated data with status 200."""
    shop.run("new", "Our shop")
    shop.begin_trial()
    assert not shop.run("old", "Shop")
    assert shop.run("old", "The database is too new")
