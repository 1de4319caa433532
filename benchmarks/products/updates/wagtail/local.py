"""Settings that the project of `wagtail start` reads last."""

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "/data/db.sqlite3"}}
MEDIA_ROOT = "/data/media"
SECRET_KEY = "only-for-this-test"
