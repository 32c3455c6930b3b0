-- 30 queries in the shapes that Superset, Metabase, Grafana and dbt generate, over the tables of the dashboard workload. They were written
-- without regard to the functions and operators of Tarn's engine. Do not change a query to make Tarn faster.
--
-- They differ from the tools' output in two ways: all are valid in DuckDB's dialect, and a LIMIT that cuts a result has a second sort key.
-- {today-N} is the date N days ago, for the tools that send time ranges as literals. queries.go describes the file format.

-- Superset: line chart with a series limit
SELECT DATE_TRUNC('day', ts) AS ts, page AS page, COUNT(*) AS count
FROM "public".clicks
JOIN (SELECT page AS page__, COUNT(*) AS mme_inner__ FROM "public".clicks
  WHERE ts >= '{today-90} 00:00:00.000000' AND ts < '{today-0} 00:00:00.000000'
  GROUP BY page ORDER BY mme_inner__ DESC, page LIMIT 10) AS series_limit ON page = page__
WHERE ts >= '{today-90} 00:00:00.000000' AND ts < '{today-0} 00:00:00.000000'
GROUP BY DATE_TRUNC('day', ts), page ORDER BY count DESC LIMIT 10000;
-- clickhouse: SELECT toStartOfDay(ts) AS day, page, COUNT(*) AS count FROM clicks
--   WHERE ts >= '{today-90} 00:00:00' AND ts < '{today-0} 00:00:00' AND page IN (SELECT page FROM clicks
--     WHERE ts >= '{today-90} 00:00:00' AND ts < '{today-0} 00:00:00' GROUP BY page ORDER BY COUNT(*) DESC, page LIMIT 10)
--   GROUP BY day, page ORDER BY count DESC LIMIT 10000;

-- Superset: series limit with the rest as Others
SELECT DATE_TRUNC('month', ordered_at) AS ordered_at, CASE WHEN country__ IS NOT NULL THEN country ELSE 'Others' END AS country, SUM(total) AS "SUM(total)"
FROM "public".orders
LEFT OUTER JOIN (SELECT country AS country__, SUM(total) AS mme_inner__ FROM "public".orders
  GROUP BY country ORDER BY mme_inner__ DESC LIMIT 5) AS series_limit ON country = country__
GROUP BY DATE_TRUNC('month', ordered_at), CASE WHEN country__ IS NOT NULL THEN country ELSE 'Others' END ORDER BY "SUM(total)" DESC LIMIT 10000;
-- clickhouse: SELECT toStartOfMonth(ordered_at) AS month,
--   if(country IN (SELECT country FROM orders GROUP BY country ORDER BY SUM(total) DESC LIMIT 5), country, 'Others') AS series, SUM(total) AS revenue
--   FROM orders GROUP BY month, series ORDER BY revenue DESC LIMIT 10000;

-- Superset: bar chart of a virtual dataset
SELECT category AS category, SUM(revenue) AS "SUM(revenue)", AVG(discount_percent) AS "AVG(discount_percent)"
FROM (SELECT l.ordered_at, l.country, l.discount_percent, l.quantity * l.unit_price AS revenue, p.category, p.name
  FROM order_lines l LEFT JOIN products p ON p.product_id = l.product_id) AS virtual_table
WHERE ordered_at >= '{today-365} 00:00:00.000000' AND ordered_at < '{today-0} 00:00:00.000000' AND country IN ('DE', 'AT', 'CH')
GROUP BY category ORDER BY "SUM(revenue)" DESC LIMIT 1000;

-- Superset: big number with a trend line
SELECT DATE_TRUNC('week', ordered_at) AS ordered_at, COUNT(DISTINCT customer_id) AS "COUNT_DISTINCT(customer_id)"
FROM "public".orders
WHERE ordered_at >= '{today-365} 00:00:00.000000' AND ordered_at < '{today-0} 00:00:00.000000' AND return_of IS NULL
GROUP BY DATE_TRUNC('week', ordered_at) LIMIT 50000;
-- clickhouse: SELECT toMonday(ordered_at) AS week, COUNT(DISTINCT customer_id) FROM orders
--   WHERE ordered_at >= '{today-365} 00:00:00' AND ordered_at < '{today-0} 00:00:00' AND return_of IS NULL GROUP BY week LIMIT 50000;

-- Superset: table with custom metrics and HAVING
SELECT origin AS origin, destination AS destination, COUNT(*) AS count, AVG(delay) AS "AVG(delay)",
  SUM(CASE WHEN delay > 15 THEN 1 ELSE 0 END) * 100.0 / NULLIF(COUNT(*), 0) AS "Late %"
FROM "public".flights
WHERE distance >= 500 AND (origin NOT IN ('ORD', 'ATL'))
GROUP BY origin, destination HAVING (COUNT(*) > 100) ORDER BY count DESC, origin, destination LIMIT 1000;

-- Superset: search in a filter's values
SELECT page AS page FROM "public".clicks WHERE page ILIKE '%P/12%' GROUP BY page ORDER BY page ASC LIMIT 1000;

-- Superset: row count for pagination
SELECT COUNT(*) AS rowcount
FROM (SELECT customer_id AS customer_id, country AS country, SUM(total) AS "SUM(total)" FROM "public".orders
  WHERE channel IN ('web', 'app') GROUP BY customer_id, country) AS rowcount_qry;

-- Superset: drill to detail
SELECT order_id AS order_id, customer_id AS customer_id, ordered_at AS ordered_at, country AS country, channel AS channel, coupon AS coupon, total AS total
FROM (SELECT * FROM orders WHERE total > 0) AS virtual_table
WHERE country = 'FR' AND (coupon IS NULL OR coupon IN ('SPRING')) AND DATE_TRUNC('month', ordered_at) = DATE_TRUNC('month', DATE '{today-60}')
ORDER BY total DESC, order_id LIMIT 50 OFFSET 50;

-- Metabase: previous 30 days
SELECT CAST("public"."orders"."ordered_at" AS date) AS "ordered_at", COUNT(*) AS "count", SUM("public"."orders"."total") AS "sum"
FROM "public"."orders"
WHERE ("public"."orders"."ordered_at" >= CAST((NOW() + INTERVAL '-30 day') AS date)) AND ("public"."orders"."ordered_at" < CAST(NOW() AS date))
GROUP BY CAST("public"."orders"."ordered_at" AS date) ORDER BY CAST("public"."orders"."ordered_at" AS date) ASC;
-- clickhouse: SELECT toDate(ordered_at) AS day, COUNT(*), SUM(total) FROM orders
--   WHERE ordered_at >= today() - 30 AND ordered_at < today() GROUP BY day ORDER BY day;

-- Metabase: histogram
SELECT (FLOOR((("public"."flights"."delay" - -200.0) / 25.0)) * 25.0) + -200.0 AS "delay", COUNT(*) AS "count"
FROM "public"."flights"
GROUP BY (FLOOR((("public"."flights"."delay" - -200.0) / 25.0)) * 25.0) + -200.0
ORDER BY (FLOOR((("public"."flights"."delay" - -200.0) / 25.0)) * 25.0) + -200.0 ASC;
-- clickhouse: SELECT floor((delay + 200.0) / 25.0) * 25.0 - 200.0 AS bin, COUNT(*) FROM flights GROUP BY bin ORDER BY bin;

-- Metabase: implicit join through a foreign key
SELECT "products__via__product_id"."category" AS "products__via__product_id__category",
  DATE_TRUNC('quarter', "public"."order_lines"."ordered_at") AS "ordered_at", SUM("public"."order_lines"."quantity") AS "sum"
FROM "public"."order_lines"
LEFT JOIN (SELECT "public"."products"."product_id" AS "product_id", "public"."products"."name" AS "name", "public"."products"."category" AS "category",
  "public"."products"."price" AS "price" FROM "public"."products") AS "products__via__product_id"
  ON "public"."order_lines"."product_id" = "products__via__product_id"."product_id"
WHERE ("products__via__product_id"."price" BETWEEN 10 AND 100)
  AND (("products__via__product_id"."category" <> 'food') OR ("products__via__product_id"."category" IS NULL))
GROUP BY "products__via__product_id"."category", DATE_TRUNC('quarter', "public"."order_lines"."ordered_at")
ORDER BY "products__via__product_id"."category" ASC, DATE_TRUNC('quarter', "public"."order_lines"."ordered_at") ASC;
-- clickhouse: SELECT p.category, toStartOfQuarter(l.ordered_at) AS quarter, SUM(l.quantity) FROM order_lines l LEFT JOIN products p ON l.product_id = p.product_id
--   WHERE p.price BETWEEN 10 AND 100 AND (p.category <> 'food' OR p.category IS NULL) GROUP BY 1, 2 ORDER BY 1, 2;

-- Metabase: cumulative sum and offset
SELECT "source"."ordered_at" AS "ordered_at",
  SUM(SUM("source"."total")) OVER (ORDER BY "source"."ordered_at" ASC ROWS UNBOUNDED PRECEDING) AS "sum",
  LAG(COUNT(*), 1) OVER (ORDER BY "source"."ordered_at" ASC) AS "Previous month"
FROM (SELECT DATE_TRUNC('month', "public"."orders"."ordered_at") AS "ordered_at", "public"."orders"."total" AS "total" FROM "public"."orders") AS "source"
GROUP BY "source"."ordered_at" ORDER BY "source"."ordered_at" ASC;
-- clickhouse: SELECT toStartOfMonth(ordered_at) AS month, SUM(SUM(total)) OVER (ORDER BY month ROWS UNBOUNDED PRECEDING),
--   lag(toNullable(COUNT(*)), 1) OVER (ORDER BY month) FROM orders GROUP BY month ORDER BY month;

-- Metabase: summary of a summary
SELECT "source"."count" AS "count", COUNT(*) AS "count_2", AVG("source"."sum") AS "avg"
FROM (SELECT "public"."orders"."customer_id" AS "customer_id", COUNT(*) AS "count", SUM("public"."orders"."total") AS "sum"
  FROM "public"."orders" WHERE "public"."orders"."customer_id" IS NOT NULL
  GROUP BY "public"."orders"."customer_id" ORDER BY "public"."orders"."customer_id" ASC) AS "source"
WHERE "source"."count" > 1 GROUP BY "source"."count" ORDER BY "source"."count" ASC;

-- Metabase: custom column and share
SELECT "source"."Device" AS "Device", SUM(CASE WHEN "source"."page" = '/checkout' THEN 1 ELSE 0.0 END) / COUNT(*) AS "Conversion",
  count(distinct "source"."session") AS "count"
FROM (SELECT "public"."clicks"."ts" AS "ts", "public"."clicks"."session" AS "session", "public"."clicks"."page" AS "page",
  CONCAT("public"."clicks"."os", CASE WHEN "public"."clicks"."mobile" = TRUE THEN ' phone' ELSE ' desktop' END) AS "Device" FROM "public"."clicks") AS "source"
WHERE ("source"."ts" >= DATE_TRUNC('month', (NOW() + INTERVAL '-6 month'))) AND ("source"."ts" < DATE_TRUNC('month', NOW()))
GROUP BY "source"."Device" ORDER BY "source"."Device" ASC;

-- Metabase: day of the week, and a text filter
SELECT CAST(extract(dow from "public"."clicks"."ts") AS integer) + 1 AS "ts", COUNT(*) AS "count"
FROM "public"."clicks" WHERE LOWER("public"."clicks"."referrer") LIKE '%search%'
GROUP BY CAST(extract(dow from "public"."clicks"."ts") AS integer) + 1 ORDER BY CAST(extract(dow from "public"."clicks"."ts") AS integer) + 1 ASC;
-- clickhouse: SELECT toDayOfWeek(ts, 3) AS day, COUNT(*) FROM clicks WHERE lowerUTF8(referrer) LIKE '%search%' GROUP BY day ORDER BY day;

-- Metabase: median and standard deviation
SELECT "public"."flights"."destination" AS "destination", PERCENTILE_CONT(0.5) within group (order by "public"."flights"."delay") AS "median",
  STDDEV_POP("public"."flights"."delay") AS "stddev"
FROM "public"."flights" WHERE ("public"."flights"."origin" = 'LAX') OR ("public"."flights"."origin" = 'SFO') OR ("public"."flights"."origin" = 'SEA')
GROUP BY "public"."flights"."destination" ORDER BY "public"."flights"."destination" ASC;
-- clickhouse: SELECT destination, quantileExactInclusive(0.5)(delay), stddevPop(delay) FROM flights
--   WHERE origin = 'LAX' OR origin = 'SFO' OR origin = 'SEA' GROUP BY destination ORDER BY destination;

-- Metabase: sample for a table's fingerprint
SELECT "source"."ts" AS "ts", "source"."session" AS "session", "source"."substring1" AS "substring1", "source"."substring2" AS "substring2"
FROM (SELECT "public"."clicks"."ts" AS "ts", "public"."clicks"."session" AS "session", SUBSTRING("public"."clicks"."page", 1, 1234) AS "substring1",
  SUBSTRING("public"."clicks"."props", 1, 1234) AS "substring2" FROM "public"."clicks") AS "source"
LIMIT 10000;

-- Grafana: time series by a variable
SELECT floor(extract(epoch from ts)/3600)*3600 AS "time", os AS metric, count(*) AS value
FROM clicks WHERE ts BETWEEN '{today-30}T00:00:00Z' AND '{today-0}T00:00:00Z' AND os IN ('iOS','Android','Linux') GROUP BY 1, 2 ORDER BY 1, 2;
-- clickhouse: SELECT toUnixTimestamp(toStartOfHour(ts)) AS time, os AS metric, count(*) AS value
--   FROM clicks WHERE ts BETWEEN '{today-30} 00:00:00' AND '{today-0} 00:00:00' AND os IN ('iOS','Android','Linux') GROUP BY 1, 2 ORDER BY 1, 2;

-- Grafana: percentile of a latency
SELECT floor(extract(epoch from ordered_at)/86400)*86400 AS "time",
  percentile_cont(0.95) WITHIN GROUP (ORDER BY extract(epoch from received_at - ordered_at)) AS p95, max(extract(epoch from received_at - ordered_at)) AS max
FROM orders WHERE ordered_at BETWEEN '{today-180}T00:00:00Z' AND '{today-0}T00:00:00Z' GROUP BY 1 ORDER BY 1;
-- clickhouse: WITH (toUnixTimestamp64Micro(received_at) - toUnixTimestamp64Micro(ordered_at)) / 1e6 AS latency
--   SELECT toUnixTimestamp(toStartOfDay(ordered_at)) AS time, quantileExactInclusive(0.95)(latency), max(latency)
--   FROM orders WHERE ordered_at BETWEEN '{today-180} 00:00:00' AND '{today-0} 00:00:00' GROUP BY 1 ORDER BY 1;

-- Grafana: this week beside last week
SELECT 'this week' AS metric, coalesce(sum(total), 0) AS value FROM orders WHERE ordered_at BETWEEN '{today-7}T00:00:00Z' AND '{today-0}T00:00:00Z'
UNION ALL
SELECT 'last week', coalesce(sum(total), 0) FROM orders
WHERE ordered_at BETWEEN '{today-7}T00:00:00Z'::timestamp - interval '7 days' AND '{today-0}T00:00:00Z'::timestamp - interval '7 days';
-- clickhouse: SELECT 'this week' AS metric, sum(total) AS value FROM orders WHERE ordered_at BETWEEN '{today-7} 00:00:00' AND '{today-0} 00:00:00'
--   UNION ALL SELECT 'last week', sum(total) FROM orders WHERE ordered_at BETWEEN '{today-14} 00:00:00' AND '{today-7} 00:00:00';

-- Grafana: values of a variable
SELECT DISTINCT destination AS __text, lower(destination) AS __value FROM flights WHERE origin IN ('DEN','DFW') ORDER BY 1;

-- Grafana: log panel with a search
SELECT ts AS "time", os || ' ' || page || ' ' || coalesce(referrer, '-') AS body, props ->> 'ab' AS variant
FROM clicks WHERE ts BETWEEN '{today-90}T00:00:00Z' AND '{today-0}T00:00:00Z' AND page ~ '^/(basket|checkout)$' ORDER BY ts DESC, click_id LIMIT 1000;
-- clickhouse: SELECT ts AS time, os || ' ' || page || ' ' || coalesce(referrer, '-') AS body, JSONExtractString(props, 'ab') AS variant FROM clicks
--   WHERE ts BETWEEN '{today-90} 00:00:00' AND '{today-0} 00:00:00' AND match(page, '^/(basket|checkout)$') ORDER BY ts DESC, click_id LIMIT 1000;

-- Grafana: top ten with a share of the total
SELECT p.name AS "Product", sum(l.quantity) AS "Units", 100.0 * sum(l.quantity) / sum(sum(l.quantity)) OVER () AS "Share"
FROM order_lines l JOIN products p USING (product_id)
WHERE l.ordered_at >= '{today-180} 00:00:00' AND ('All' = 'All' OR l.country = 'All') GROUP BY p.name ORDER BY 2 DESC, 1 LIMIT 10;

-- dbt: unique test
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error
from (
  select order_id as unique_field, count(*) as n_records from "public"."orders" where order_id is not null group by order_id having count(*) > 1
) dbt_internal_test;

-- dbt: accepted_values test
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error
from (
  with all_values as (select discount_percent as value_field, count(*) as n_records from "public"."order_lines" group by discount_percent)
  select * from all_values where value_field not in ('0', '5', '10', '20')
) dbt_internal_test;

-- dbt: relationships test
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error
from (
  with child as (select order_id as from_field from "public"."order_lines" where order_id is not null),
  parent as (select order_id as to_field from "public"."orders")
  select from_field from child left join parent on child.from_field = parent.to_field where parent.to_field is null
) dbt_internal_test;

-- dbt: increment of a daily model
with source as (select * from "public"."clicks"),
renamed as (select click_id, session as session_id, cast(ts as date) as date_day, ts as clicked_at, lower(os) as platform, customer_id from source),
increment as (select * from renamed where clicked_at >= (select max(ts) - interval '3 day' from "public"."clicks"))
select md5(cast(coalesce(cast(date_day as text), '_dbt_utils_surrogate_key_null_') || '-' || coalesce(platform, '_dbt_utils_surrogate_key_null_') as text)) as id,
  date_day, platform, count(*) as page_views, count(distinct session_id) as sessions, count(customer_id) as signed_in_views
from increment group by 1, 2, 3;
-- clickhouse: select lower(hex(MD5(toString(date_day) || '-' || platform))) as id, toDate(ts) as date_day, lower(os) as platform,
--   count(*), count(distinct session), count(customer_id) from clicks where ts >= (select max(ts) - interval 3 day from clicks) group by 1, 2, 3;

-- dbt: preview of a customers model
with stg_orders as (
  select order_id, customer_id, cast(ordered_at as date) as order_date, total as amount, return_of is not null as is_return from "public"."orders"
),
customer_orders as (
  select customer_id, min(order_date) as first_order, max(order_date) as most_recent_order, count(order_id) as number_of_orders,
    sum(case when is_return then 1 else 0 end) as number_of_returns, sum(amount) as lifetime_value
  from stg_orders where customer_id is not null group by customer_id
),
customer_visits as (select customer_id, count(*) as page_views from "public"."clicks" where customer_id is not null group by 1),
final as (
  select customer_orders.*, coalesce(customer_visits.page_views, 0) as page_views
  from customer_orders left join customer_visits on customer_orders.customer_id = customer_visits.customer_id
)
select * from final order by lifetime_value desc, 1 limit 500;

-- dbt: landing pages from deduplicated rows
with numbered as (
  select *, row_number() over (partition by session order by ts, click_id) as rn from "public"."clicks" where ts >= '{today-120}'
),
first_views as (select * from numbered where rn = 1)
select case when page like '/p/%' then 'product' else page end as landing_page, coalesce(referrer, 'direct') as traffic_source, count(*) as sessions
from first_views group by 1, 2;

-- dbt: monthly cohorts
with customer_orders as (select customer_id, date_trunc('month', ordered_at) as order_month from "public"."orders" where customer_id is not null),
cohorts as (select customer_id, min(order_month) as cohort_month from customer_orders group by 1)
select cohort_month, date_diff('month', cohort_month, order_month) as months_since, count(distinct customer_orders.customer_id) as customers
from customer_orders inner join cohorts on customer_orders.customer_id = cohorts.customer_id group by 1, 2 order by 1, 2;
