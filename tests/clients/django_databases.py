"""Django with its cache in database 1 and its sessions in database 2: django_databases.py HOST PORT"""
import sys

import django
from django.conf import settings

BACKEND, URL = "django_redis.cache.RedisCache", f"redis://{sys.argv[1]}:{sys.argv[2]}"
settings.configure(CACHES={"default": {"BACKEND": BACKEND, "LOCATION": f"{URL}/1"},
                           "sessions": {"BACKEND": BACKEND, "LOCATION": f"{URL}/2"}},
                   SECRET_KEY="known to all", SESSION_CACHE_ALIAS="sessions")
django.setup()

from django.contrib.sessions.backends.cache import SessionStore  # noqa: E402: settings come first
from django.core.cache import cache  # noqa: E402

session = SessionStore()
session["visits"] = 3
session.create()
cache.set("page", "text")
assert cache.get("page") == "text" and cache.keys("*session*") == []
cache.clear()
assert cache.get("page") is None and SessionStore(session.session_key)["visits"] == 3
print("ok clearing the cache leaves the sessions")
