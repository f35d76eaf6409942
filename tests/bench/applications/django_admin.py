"""Django's admin for applications.pl, driven by Django's own test client. Each request has a new connection, as by default.
Requests take the two tanists in turn.

setup   makes the tables, a user and a session
pages   logs in and adds an object, BENCH_COUNT times; prints how many of the pages that follow were wrong
browse  only looks at pages, with ATOMIC_REQUESTS, for BENCH_SECONDS
"""
import itertools
import os
import sys
import time

import django
from django.conf import settings

MODE = sys.argv[1]
PORTS = itertools.cycle([os.environ["PGPORT"], os.environ["BENCH_OTHER_PORT"]])
SESSION_KEY = "b" * 32
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "ATOMIC_REQUESTS": MODE == "browse"}},
    INSTALLED_APPS=["django.contrib." + name for name in ("admin", "auth", "contenttypes", "sessions", "messages")],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    TEMPLATES=[{
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": [
            "django.template.context_processors.request",
            "django.contrib.auth.context_processors.auth",
            "django.contrib.messages.context_processors.messages",
        ]},
    }],
    # A slow hash would only take the CPU from the servers.
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], STATIC_URL="/static/", SECRET_KEY="bench", USE_TZ=True,
)
django.setup()

# These need the settings.
from django.contrib import admin
from django.contrib.auth.models import Group, User
from django.contrib.sessions.models import Session
from django.core.management import call_command
from django.db import connection
from django.test import Client
from django.urls import path

urlpatterns = [path("admin/", admin.site.urls)]


class Browser(Client):
    def request(self, **request):
        """The test client keeps the connection that a server closes after each request."""
        connection.settings_dict["PORT"] = next(PORTS)
        try:
            return super().request(**request)
        finally:
            connection.close()


def shows(response, text):
    return response.status_code == 200 and text in response.content.decode()


def setup():
    call_command("migrate", verbosity=0)
    Client().force_login(User.objects.create_superuser("admin", password="secret"))
    Session.objects.update(session_key=SESSION_KEY)
    # The admin counts the results of a search only if the search leaves a row out.
    for name in "readers", "writers":
        Group.objects.create(name=name)


def logged_in():
    browser = Browser(raise_request_exception=False)
    browser.cookies[settings.SESSION_COOKIE_NAME] = SESSION_KEY
    return browser


def pages():
    count, wrong = int(os.environ["BENCH_COUNT"]), 0
    for _ in range(count):
        login = {"username": "admin", "password": "secret", "next": "/admin/"}
        wrong += not shows(Browser(raise_request_exception=False).post("/admin/login/", login, follow=True), "Site administration")
        name = f"group {time.time_ns()}"
        page = logged_in().post("/admin/auth/group/add/", {"name": name, "_continue": "1"}, follow=True)
        wrong += not shows(page, f'value="{name}"')
    print(f"{wrong} of {2 * count}")


def browse():
    browser = logged_in()
    end = time.monotonic() + float(os.environ["BENCH_SECONDS"])
    while time.monotonic() < end:
        for url, text in ("/admin/auth/group/?q=readers", "1 result"), ("/admin/auth/user/", "1 user"):
            if not shows(browser.get(url), text):
                sys.exit(f"{url} does not show '{text}'")


{"setup": setup, "pages": pages, "browse": browse}[MODE]()
