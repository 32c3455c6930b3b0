"""A Django project with the usual applications. The arguments are "create" or "continue", and the URL of its database."""

import sys
from decimal import Decimal

import django
import psycopg.conninfo
from django.conf import settings

step = sys.argv[1]
options = psycopg.conninfo.conninfo_to_dict(sys.argv[2])
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname", "postgres"), "OPTIONS": options}},
    INSTALLED_APPS=["django.contrib." + name for name in "admin auth contenttypes sessions sites flatpages redirects".split()],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    SECRET_KEY="test",
    SITE_ID=1,
)
django.setup()

from django.contrib.admin.models import LogEntry  # noqa: E402
from django.contrib.auth.models import Group, Permission, User  # noqa: E402
from django.contrib.sessions.backends.db import SessionStore  # noqa: E402
from django.core.management import call_command  # noqa: E402
from django.db import connection, models  # noqa: E402


class Order(models.Model):
    customer = models.ForeignKey(User, on_delete=models.CASCADE)
    number = models.SlugField(unique=True)
    state = models.CharField(max_length=9, db_default="new")
    quantity = models.PositiveIntegerField()
    price = models.DecimalField(max_digits=10, decimal_places=2)
    details = models.JSONField(null=True)
    placed = models.DateTimeField(db_default=models.functions.Now())

    class Meta:
        app_label = "shop"
        indexes = [models.Index(fields=["customer", "-placed"], name="newest_orders")]
        constraints = [models.CheckConstraint(condition=models.Q(state__in=["new", "paid"], price__gte=0), name="valid_order")]


def add_customer(name):
    user = User.objects.create(username=name, last_name="O'Brien\t\\")
    user.groups.add(Group.objects.get(name="customers"))
    LogEntry.objects.create(user=user, action_flag=1, change_message="line 1\nline 2")
    order = Order.objects.create(customer=user, number=f"n-{user.id}", quantity=2, price=Decimal("9.90"), details={"gift": [True]})
    return user.id, order.id, order.state


call_command("migrate", verbosity=0)
if step == "create":
    with connection.schema_editor() as editor:
        editor.create_model(Order)
    Group.objects.create(name="customers").permissions.set(Permission.objects.all()[:5])
    SessionStore().create()
    for customer in ["ana", "zoë", "deleted"]:
        add_customer(customer)
    Order.objects.filter(id=3).delete()  # its id must not be used again
else:
    added = add_customer("new")
    assert added == (4, 4, "new"), added
