"""The example DATABASE TRANSACTIONS of dlock-python(7), with Debian's Django and PostgreSQL."""
import contextlib
import pathlib
import shutil
import signal
import subprocess
import tempfile

from guides import PROGRAMMER, examples
from kinds import needs_root
from nodes import PATIENCE, STEADY, Cluster, wait_until
from outcomes import Skipped
from programs import run

SITE = """
import concurrent.futures, os, subprocess, sys
import django, dlock
from django.conf import settings

database = {"ENGINE": "django.db.backends.postgresql", "HOST": os.environ["PGHOST"], "NAME": "postgres", "USER": "postgres", "ATOMIC_REQUESTS": True}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["shop"], ROOT_URLCONF="__main__", ALLOWED_HOSTS=["testserver"], SECRET_KEY="test")
django.setup()
from django.db import connection
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from shop.views import Counter, count

@dlock.lock("counter", wait=True)
def decorated(request):
    return HttpResponse()

urlpatterns = [path("count", count), path("decorated", decorated)]
with connection.schema_editor() as editor:
    editor.create_model(Counter)

def post(view="count"):
    return Client().post(f"/{view}").status_code

pool = concurrent.futures.ThreadPoolExecutor(8)
print(set(pool.map(post, ["count"] * 200)), Counter.objects.get().value)

commit = connection.commit
for view in "decorated", "count":
    connection.commit = lambda: (commit(), print(view, "holds the lock at its commit:", bool(dlock.check("counter", consistent=True))))
    post(view)
connection.commit = commit

def overtake(execute, sql, *rest):
    "Between the read and the write, the lock goes to two other requests."
    if 'SET "value"' in sql:
        subprocess.run([os.environ["DLOCKCTL"], "break", "--now", "--reason=test", "counter"], stdout=sys.stderr, check=True)
        assert set(pool.map(post, ["count"] * 2)) == {200}
    return execute(sql, *rest)

try:
    with connection.execute_wrapper(overtake):
        post()
except dlock.Lost as error:
    print(error, Counter.objects.get().value)
"""


@contextlib.contextmanager
def postgresql():
    """Yields the folder of its socket. It has no TCP port."""
    initdb = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if not initdb:
        raise Skipped("it needs the package postgresql")
    with tempfile.TemporaryDirectory() as directory:
        shutil.chown(directory, "postgres")
        options = {"user": "postgres", "cwd": directory, "env": {}, "stdout": subprocess.DEVNULL}
        subprocess.run([initdb, "--no-sync", "--auth=trust", "--encoding=UTF8", "data"], check=True, **options)
        command = [initdb.with_name("postgres"), "-D", "data", "-k", directory, "-F", "--listen_addresses=", "--log_min_messages=panic"]
        with subprocess.Popen(command, **options) as server:
            try:
                wait_until(lambda: subprocess.call([initdb.with_name("pg_isready"), "-h", directory], **options) == 0, "PostgreSQL is ready")
                yield directory
            finally:
                server.send_signal(signal.SIGINT)
                server.wait(PATIENCE)


@needs_root
def test_the_view_of_the_guide_loses_no_update():
    (example,) = (each.text for each in examples("dlock-python", PROGRAMMER) if each.heading == "DATABASE TRANSACTIONS")
    with postgresql() as socket, Cluster(followers=0, settings=STEADY) as cluster:
        (cluster.directory / "shop").mkdir()
        (cluster.directory / "shop/__init__.py").touch()
        (cluster.directory / "shop/views.py").write_text(example)
        assert run(cluster, SITE, command=("env", f"PGHOST={socket}", "/usr/bin/python3", "-uc")) == [
            "{200} 200",
            "decorated holds the lock at its commit: False",
            "count holds the lock at its commit: True",
            "counter: another holder has written 203",
        ]
