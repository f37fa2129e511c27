"""A Django site for gunicorn. It uses the cache while it loads, so that --preload forks a process with open sockets."""
import os
import pathlib

from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, SECRET_KEY="test", ALLOWED_HOSTS=["*"], DEBUG_PROPAGATE_EXCEPTIONS=True,
                   CACHES={"default": {"BACKEND": "slipring.django.SlipringCache", "LOCATION": os.environ["HOSTS"],
                                       "OPTIONS": {"key": os.environ["KEY"] or None, "timeout": 10}}})


def visit(request, counter, token):
    items = {f"{token}:{i}": token * (i + 1) ** 3 for i in range(6)}
    assert cache.set_many(items) == [] and cache.get_many(items) == items
    cache.delete_many(items)
    return HttpResponse(str(-cache.decr(counter)))


urlpatterns = [path("<counter>/<token>", visit)]
application = get_wsgi_application()
cache.add(os.environ["COUNTER"], 0, None)
pathlib.Path(f"{os.environ['STARTED']}.{os.getpid()}").touch()
