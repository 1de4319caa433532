"""Create the tables, a customer, and an event with a ticket whose price the buyer chooses."""

from datetime import UTC, datetime, timedelta

import django
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django_scopes import scopes_disabled

django.setup()

from pretix.base.models import Organizer  # noqa: E402 - models need django.setup()
from pretix.base.settings import GlobalSettingsObject  # noqa: E402

# The migrations take minutes, so the tables are made from the models.
settings.MIGRATION_MODULES = {app.label: None for app in apps.get_app_configs()}
call_command("migrate", run_syncdb=True, verbosity=0)

GlobalSettingsObject().settings.update_check_perform = False

with scopes_disabled():
    organizer, is_new = Organizer.objects.get_or_create(name="Club", slug="club")
    if is_new:
        organizer.settings.customer_accounts = True
        customer = organizer.customers.create(email="ada@example.com", is_verified=True)
        customer.set_password("correct-horse")
        customer.save()

        next_month = datetime.now(UTC) + timedelta(days=30)
        event = organizer.events.create(name="Gala", slug="gala", date_from=next_month, live=True)
        ticket = event.items.create(name="Supporter ticket", default_price=1, free_price=True)
        event.quotas.create(name="Unlimited", size=None).items.add(ticket)
