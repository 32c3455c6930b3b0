"""Django's unique fields, many-to-many relations and concurrent clients. The argument is the URL of the database."""

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Barrier

import django
import psycopg.conninfo
from django.conf import settings

options = psycopg.conninfo.conninfo_to_dict(sys.argv[1])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"])
django.setup()

from django.contrib.auth.models import Group, User  # noqa: E402
from django.core.management import call_command  # noqa: E402
from django.db import IntegrityError, OperationalError, connection, transaction  # noqa: E402

CLIENTS = 8
Membership = User.groups.through


def check(got, want):
    assert got == want, f"got {got!r}; want {want!r}"


@contextmanager
def refused():
    try:
        yield
    except IntegrityError:
        return
    raise AssertionError("no IntegrityError")


def groups_of(user):
    return sorted(user.groups.values_list("name", flat=True))


def at_once(client):
    """Calls client with each number, each in its own thread and connection."""

    def run(number):
        try:
            return client(number)
        except Exception:
            barrier.abort()
            raise
        finally:
            connection.close()

    with ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(run, range(CLIENTS)))


call_command("migrate", verbosity=0)
barrier = Barrier(CLIENTS)

# Unique fields
ana, bob = User.objects.create(username="ana"), User.objects.create(username="bob")
with refused():
    User.objects.create(username="ana")
with refused():
    User.objects.filter(id=bob.id).update(username="ana")
with transaction.atomic():
    with refused(), transaction.atomic():
        User.objects.create(username="bob")
    check(User.objects.get_or_create(username="ana"), (ana, False))
    check(User.objects.get_or_create(username="eve")[1], True)
User.objects.bulk_create([User(username="ana"), User(username="joe")], ignore_conflicts=True)
User.objects.bulk_create(
    [User(username="bob", last_name="Ray")], update_conflicts=True, unique_fields=["username"], update_fields=["last_name"]
)
check(User.objects.get(id=bob.id).last_name, "Ray")
check(sorted(User.objects.values_list("username", flat=True)), ["ana", "bob", "eve", "joe"])

# Many-to-many relations
red, green, blue = (Group.objects.create(name=name) for name in ["red", "green", "blue"])
ana.groups.add(red, green)
ana.groups.add(green)
red.user_set.add(ana, bob)
check(groups_of(ana), ["green", "red"])
ana.groups.remove(red)
check(groups_of(ana), ["green"])
ana.groups.set([red, blue])
check(groups_of(ana), ["blue", "red"])
with refused():
    Membership.objects.create(user=ana, group=red)
with refused():
    ana.groups.add(999)
red.delete()
check((groups_of(ana), groups_of(bob)), (["blue"], []))
ana.groups.clear()
check(Membership.objects.count(), 0)


def create_same_user(_):
    barrier.wait()
    try:
        return User.objects.get_or_create(username="same")[1]
    except OperationalError as error:  # Tarn reports a conflict where PostgreSQL waits for the other transaction
        check(error.__cause__.sqlstate, "40001")
        return False


check(sum(at_once(create_same_user)), 1)
check(User.objects.filter(username="same").count(), 1)


def change_own_user(number):
    for _ in range(5):
        with transaction.atomic():
            user = list(User.objects.filter(is_staff=True).order_by("username"))[number]
            user.last_name += "x"
            user.save()
            barrier.wait()  # all transactions overlap
            check(len(User.objects.filter(is_staff=True)), CLIENTS)
            user.groups.set([green if len(user.last_name) % 2 else blue])


User.objects.bulk_create(User(username=f"client {number}", is_staff=True) for number in range(CLIENTS))
at_once(change_own_user)
check(green.user_set.filter(last_name="xxxxx").count(), CLIENTS)
