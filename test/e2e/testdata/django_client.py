"""Queries and changes a table with Django's ORM. The argument is the URL of the PostgreSQL port."""

import datetime as dt
import sys
from decimal import Decimal
from urllib.parse import urlparse
from zoneinfo import ZoneInfo

import django
import psycopg.types.string
from django.conf import settings

url = urlparse(sys.argv[1])
database = {"ENGINE": "django.db.backends.postgresql", "HOST": url.hostname, "PORT": url.port, "USER": url.username, "NAME": url.path[1:]}
settings.configure(DATABASES={"default": database}, USE_TZ=True, TIME_ZONE="Europe/Berlin")
psycopg.adapters.register_loader("json", psycopg.types.string.TextLoader)  # JSONField decodes the text itself, and expects jsonb
django.setup()

from django.db import connection, models, transaction  # noqa: E402
from django.db.models import Avg, Count, F, Max, Q, Sum  # noqa: E402
from django.db.models.functions import TruncDay  # noqa: E402


class Item(models.Model):
    id = models.BigIntegerField(primary_key=True)
    name = models.CharField(max_length=40)
    price = models.DecimalField(max_digits=10, decimal_places=4)
    weight = models.FloatField(null=True)
    sold = models.DateTimeField()
    data = models.JSONField(null=True)
    image = models.BinaryField(null=True)

    class Meta:
        app_label = "shop"


def check(got, want):
    assert got == want, f"got {got!r}; want {want!r}"


def ids(*conditions, **filters):
    return list(Item.objects.filter(*conditions, **filters).order_by("id").values_list("id", flat=True))


with connection.schema_editor() as editor:
    editor.create_model(Item)

late = dt.datetime(2023, 12, 31, 23, 30, tzinfo=dt.UTC)  # in 2024 in Berlin
Item.objects.bulk_create([
    Item(1, "a_b", Decimal("1.2345"), 16777217.0, late, {"k": "v", "n": 1}, b"\x00\xff"),
    Item(2, "axb", Decimal("19.99"), None, late - dt.timedelta(hours=1)),
    Item(3, '100% "A\\B", é', Decimal("5"), 0.1, late + dt.timedelta(days=1)),
])  # fmt: skip

first = Item.objects.get(id=1)
check((first.price, first.weight, first.sold, first.data, bytes(first.image)), (Decimal("1.2345"), 16777217.0, late, {"k": "v", "n": 1}, b"\x00\xff"))
check(Item.objects.get(id=3).name, '100% "A\\B", é')
check(ids(name__contains="_"), [1])
check(ids(name__icontains="a\\b"), [3])
check(ids(name__startswith="100%"), [3])
check(ids(name__contains=F("name")), [1, 2, 3])
check(ids(name__regex=r"^a.b"), [1, 2])
check(ids(name__iregex=r"\s\w$"), [3])
check(ids(~Q(weight__gt=1), id__in=[1, 2, 3]), [2, 3])
check(ids(sold__year=2024), [1, 3])
check(ids(sold__date=dt.date(2024, 1, 1), sold__hour=0), [1])
check(ids(data={"n": 1, "k": "v"}), [1])
check(ids(data__k="v"), [1])

totals = Item.objects.aggregate(n=Count("*"), total=Sum("price"), mean=Avg("id"), last=Max("sold"))
check(totals, {"n": 3, "total": Decimal("26.2245"), "mean": 2, "last": late + dt.timedelta(days=1)})
days = Item.objects.annotate(day=TruncDay("sold")).values_list("day").annotate(n=Count("id")).order_by("day")
check(days[1], (dt.datetime(2024, 1, 1, tzinfo=ZoneInfo("Europe/Berlin")), 1))

with transaction.atomic():
    check(Item.objects.filter(name__endswith="b").update(price=F("price") * 2), 2)
    Item.objects.create(id=4, name="new", price=1, sold=late)
check(Item.objects.get(id=2).price, Decimal("39.98"))
check(Item.objects.filter(name__contains="_").delete()[0], 1)
check(ids(), [2, 3, 4])

with connection.cursor() as cursor:
    check(connection.introspection.get_primary_key_column(cursor, "shop_item"), "id")
