"""failures.py PORT: prints for each library whether an acquisition throws, or what it returns."""
import sys

import redis
import tooz.coordination
from django.conf import settings
from django.core.cache import caches

URL = f"redis://127.0.0.1:{sys.argv[1]}"


def with_tooz():
    member = tooz.coordination.get_coordinator(URL, b"member")
    member.start()
    return member.get_lock("tooz").acquire(blocking=False)


settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL}})
for acquire in (lambda: redis.from_url(URL).lock("py", 30).acquire(blocking=False), lambda: caches["default"].add("added", 1, 30),
                lambda: caches["default"].lock("django", timeout=30).acquire(blocking=False), with_tooz):
    try:
        print("acquired" if acquire() else "held")
    except (redis.RedisError, tooz.ToozError):
        print("throws")
