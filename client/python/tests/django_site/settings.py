"""A test changes these settings with JSON in SITE_SETTINGS."""

import json
import os

import disqo

SECRET_KEY = "test"
USE_TZ = True
TIME_ZONE = "Asia/Tokyo"
INSTALLED_APPS = ["django.contrib.contenttypes", "disqo.django", "plain"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
globals().update(json.loads(os.environ.get("SITE_SETTINGS", "{}")))

disqo.worker._FETCH_TIME = 0.05  # so that an idle worker stops at once
