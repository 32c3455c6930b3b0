-- TestPostgresArithmetic runs each line on the PostgreSQL port and on PostgreSQL.
CREATE TABLE t (id int PRIMARY KEY, qty int, small smallint, big bigint, price numeric(10,2), rate numeric(38,18), wide numeric(38,9), f float8, r real, d date, at timestamp, span interval)
INSERT INTO t VALUES (1, 25, 30000, 9007199254740993, 1.00, 1.085, 150000000.5, 1.005, 0.1, '2024-01-11', '2024-01-01 00:02:30', '1 month 1 day 1 second')
INSERT INTO t VALUES (2, 28, -7, -4, 1.01, 250.123456789, -0.000000005, -2.5, 3, '2023-12-30', '2024-03-01 10:00:00.5', '-5 hours')
INSERT INTO t (id) VALUES (3)
-- Operators
SELECT 7 / 2, -7 / 2, 7 % -2, 7 / 2.0, round(100.0 * 1 / 8), 100 / 7 / 2, 5 / 1e3, 2.5e-1 * 2, NULL / 2, 7 / '2', '-1.5' * 2.0
SELECT (DATE '2024-01-11' - DATE '2024-01-01') / 7, 150000000.00::numeric(18,4) * 1.085::numeric(18,6)
SELECT qty / 10, qty * 10, qty % id, small * 100, small / small, big / 2, qty / price, price / 3, price % 0.3 FROM t ORDER BY id
SELECT mod(big, 0.7), mod(qty, 4), div(price, 0.3), div(qty, 2), wide % rate, rate * rate, wide * rate, wide / rate FROM t ORDER BY id
SELECT f / 3, f * price, r * 3, r / r, r * 1.5, qty / f, qty * NULL, NULL::numeric / qty FROM t ORDER BY id
SELECT span * 1.5, qty * span, span / 7, span / price, interval '1 day' * (qty / 2) FROM t ORDER BY id
SELECT qty / 10 * 10, count(*) FROM t WHERE id < 3 GROUP BY 1
SELECT id FROM t WHERE qty / 10 = 2 AND price / 3 > 0.335
SELECT CASE WHEN qty <> 25 THEN price / (qty - 25) END, f / nullif(qty - 25, 0) FROM t ORDER BY id
SELECT r = 0.1, 0.1 < r, r BETWEEN 0 AND 0.1, r + 1.5, price - r, r + r, r + 1, r + r = 0.2, r IN (0.1) FROM t ORDER BY id
SELECT a = 0.1, b = 0.1, c = 0.1, e = 0.1, g = 0.1, a + 1.5 FROM (SELECT r a, -(-r) b, 0.1::real c, CASE WHEN id > 0 THEN r END e, max(r) OVER () / 30::real g FROM t) q ORDER BY a
WITH q (a) AS (SELECT 0.1 UNION ALL SELECT min(r) FROM t) SELECT a = 0.1, a > 0.1, v = 16777217 FROM q, (VALUES (NULL), (16777216::real)) w (v) ORDER BY v
SELECT (SELECT min(r) FROM t) = 0.1, 0.1 IN (SELECT r FROM t), 0.1 < ALL (SELECT r FROM t WHERE id < 3), (SELECT u.r) = 0.1 FROM t u ORDER BY id
SELECT r = (SELECT 0.1), r IN (SELECT 0.1), r = ANY (ARRAY[0.1, 3]), r = ANY ('{0.1}'), r = price / 10, r = coalesce(0.1, price), 0.1 BETWEEN r AND r FROM t ORDER BY id
CREATE VIEW reals AS SELECT min(r) AS least, min(r * r) AS square FROM t
SELECT least = 0.1, square = 0.010000001 FROM reals
-- Errors
SELECT qty / (id - 1) FROM t
SELECT sum(price) / sum(qty - qty) FROM t
SELECT f / 0 FROM t
SELECT price % 0 FROM t
SELECT span / 0 FROM t
SELECT qty * 2000000000 FROM t
SELECT big * big FROM t
SELECT (-2147483647 - id) / -1 FROM t WHERE id = 1
SELECT f * 1e308::float8 FROM t
SELECT wide::numeric(5,2) FROM t
SELECT d * 2 FROM t
-- Aggregates
SELECT round(avg(price), 2), avg(qty), avg(big), avg(rate), avg(f), sum(qty), sum(small), sum(big), sum(price * qty) FROM t
SELECT sum(qty) / count(*), sum(big) / count(big), sum(CASE WHEN id = 1 THEN 1 ELSE 0 END) * 100 / count(*) FROM t
SELECT avg(qty), sum(qty), stddev(qty), avg(f) FROM t WHERE id > 2
SELECT avg(DISTINCT id / 2), sum(DISTINCT id / 2), avg(price) FILTER (WHERE id > 1), avg(span), sum(span) FROM t
SELECT variance(qty), var_pop(price), stddev(price), stddev_pop(small), round(var_samp(qty)), stddev_pop(r * 0) FROM t
SELECT id / 2, avg(price), stddev(id) FROM t GROUP BY ROLLUP (id / 2) HAVING avg(price) > 1 ORDER BY avg(price)
SELECT avg(price) OVER (), avg(qty) OVER w, sum(qty) OVER w / 2, var_pop(id) OVER w, sum(id) OVER (PARTITION BY id / 2) FROM t WINDOW w AS (ORDER BY id ROWS 1 PRECEDING) ORDER BY id
SELECT count(*) / sum(count(*)) OVER () FROM t GROUP BY id / 2 ORDER BY 1
SELECT (SELECT avg(u.price) FROM t u WHERE u.id = t.id + 1) FROM t ORDER BY id
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY x) FROM (VALUES (10.50), (3.33)) v(x)
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY price), percentile_cont(0.25) WITHIN GROUP (ORDER BY qty) FROM t
-- Rounding, and the types that decide a division
SELECT f::numeric(10,2), f::numeric, r::numeric, qty::numeric / 2, (qty / 2.0)::int, round(f), round(qty / 2.0), round(qty, 1) / 2 FROM t ORDER BY id
SELECT floor(wide / 7), ceil(wide / 7), trunc(wide / 7, 3), round(wide / 7, -2), sign(price) / 2 FROM t ORDER BY id
SELECT extract(year FROM d) / 10, extract(epoch FROM at), round(extract(epoch FROM at - timestamp '2024-01-01') / 60) FROM t ORDER BY id
SELECT extract(month FROM d), count(*) FROM t WHERE extract(year FROM d) > 2000 GROUP BY 1 HAVING extract(month FROM d) > 1
SELECT sum(length(price::text)) / 3, sum(d - DATE '2024-01-01') / 3, sum(d - '2024-01-01') / 3 FROM t
SELECT round(power(1.005, 1), 2), round(100 * 1.05 ^ 2, 1), trunc(sqrt(1.3225), 2)
SELECT round(sqrt(price * 6.25))::int, round(power(price, 2) * 5 / 2)::int, round(-exp(price - 1) / 2)::int, round(ln(price) + 2.5)::int, sqrt(price * 6.25)::int FROM t WHERE id = 1
SELECT round(sqrt(qty) / 2)::int, round(sqrt(price) * 2.5::float8)::int, (sqrt(qty) / 2)::int, round(sqrt(r * 0 + 6.25))::int FROM t WHERE id = 1
WITH q AS (SELECT sqrt(price * 6.25) AS n, sqrt(qty) / 2 AS f, power(1.005, id) AS p FROM t WHERE id = 1) SELECT round(n)::int, n::int, round(f)::int, round(p, 2), round((SELECT avg(n) FROM q))::int FROM q
CREATE VIEW roots AS SELECT sqrt(sum(price) * 6.25) AS n, sqrt(sum(qty)) / 2 AS f FROM t WHERE id = 1
SELECT round(n)::int, round(coalesce(n, 0) + 2)::int, n::int, round(f)::int, f::int FROM roots
-- Common types
SELECT CASE WHEN count(*) > 1 THEN sum(price) * 0.9 ELSE sum(price) END FROM t
SELECT coalesce(avg(price), sum(price)), greatest(sum(price) / 7, -sum(big)), sum(price) + avg(price) FROM t
SELECT CASE WHEN id = 2 THEN wide * 0.9 ELSE wide END, coalesce(rate * price, wide) FROM t ORDER BY id
SELECT 'sum' AS k, sum(price) AS v FROM t UNION ALL SELECT 'avg', avg(price) FROM t ORDER BY k
WITH a AS (SELECT sum(price) AS v FROM t), b AS (SELECT avg(price) FROM t) SELECT * FROM a UNION SELECT * FROM b ORDER BY v
SELECT round(sum(wide) / 3 * 1.19 * avg(rate) * (1 - avg(price) / 100), 2) FROM t
SELECT sum(price) IN (SELECT avg(price) * 2 + 0.001 FROM t), avg(price) >= ALL (SELECT sum(price) - 1 FROM t) FROM t
-- The years BC and infinity
CREATE TABLE eras (id int, d date, at timestamp, zoned timestamptz)
INSERT INTO eras VALUES (1, '0044-03-15 BC', '0001-12-31 12:00:01.5 BC', '2024-03-15 12:00 BC'), (2, '2024-05-06', '0001-01-01', '2024-05-06'), (3, NULL, NULL, NULL), (4, 'infinity', '-infinity', 'infinity')
SELECT extract(year FROM d), extract(year FROM at), extract(year FROM zoned) FROM eras WHERE id < 4 ORDER BY id
SELECT extract(century FROM d), extract(decade FROM at), extract(millennium FROM zoned), extract(isoyear FROM zoned) FROM eras WHERE id < 4 ORDER BY id
SELECT id FROM eras WHERE extract(year FROM zoned) >= 2024 AND extract(epoch FROM d) > 0 ORDER BY id
SELECT date_part('epoch', at), d::text, 'at ' || at, concat(d, at), to_char(d, 'YYYY YY'), to_char(zoned, 'YYYY-MM') FROM eras ORDER BY id
SELECT extract(year FROM d), d::text, date_part('epoch', at), to_char(at, 'YYYY'), ARRAY[d]::text[] FROM eras WHERE id < 4 AND random() < 2 ORDER BY id
SELECT id, date_part('epoch', at), to_char(at, 'YYYY') FROM eras WHERE extract(year FROM zoned) >= 2024 AND random() < 2 ORDER BY id
-- Writes and definitions
CREATE TABLE plain (amount numeric, rate numeric)
INSERT INTO plain VALUES (150000000000.25, 1.085)
UPDATE plain SET amount = amount * rate / 7 * rate RETURNING round(amount, 2)
CREATE MATERIALIZED VIEW means AS SELECT id / 3 AS k, coalesce(avg(price), sum(price)) AS mean FROM t GROUP BY 1
SELECT * FROM means ORDER BY k
CREATE TABLE checked (id serial, s varchar(9) DEFAULT 'a' || 1 CHECK (s::text || checked.id <> 'a11'), d date CHECK (d::text <> '0044-03-15 BC' AND date_trunc('month', d) <> d))
ALTER TABLE checked ADD n int CHECK (n - id <> 0 AND n::text <> s)
ALTER TABLE checked ADD IF NOT EXISTS n int CHECK (n::text <> s)
INSERT INTO checked (id) VALUES (1)
INSERT INTO checked (id, d) VALUES (2, '0044-03-15 BC')
INSERT INTO checked (id, s, n) VALUES (3, '4', 4)
INSERT INTO checked (id, d, n) VALUES (4, '0044-03-16 BC', 1) RETURNING s::text
CREATE TABLE cents (c int DEFAULT 399 / 2 CHECK (c / 100 < 2), share numeric(10,4) DEFAULT 1 / 8.0)
INSERT INTO cents DEFAULT VALUES RETURNING *
INSERT INTO cents VALUES (401 / 2)
UPDATE cents SET c = c / 100, share = share / 3 RETURNING *
UPDATE cents SET share = (SELECT coalesce(avg(price), sum(price)) FROM t) RETURNING share
BEGIN
UPDATE cents SET c = c + 1 RETURNING c, coalesce(share / 7, c::numeric(38))
INSERT INTO cents VALUES (5, 1) RETURNING coalesce(share / 7, c::numeric(38))
CREATE TABLE mixed AS SELECT coalesce(avg(c), sum(share)) AS mean FROM cents
CREATE MATERIALIZED VIEW stored AS SELECT coalesce(avg(price), sum(price)) AS mean FROM t
CREATE VIEW shown AS SELECT coalesce(avg(c), sum(share)) FROM cents
SELECT coalesce(avg(price), sum(price)) FROM t
COMMIT
SELECT * FROM cents, mixed, stored ORDER BY c
CREATE VIEW totals AS SELECT sum(qty) AS units, coalesce(avg(price), sum(price)) AS mean FROM t
CREATE TABLE copied AS SELECT sum(qty) AS units, sum(price) AS total, avg(price) AS mean FROM t
SELECT a.units / 2, a.mean, b.units / 2, least(b.total, b.mean) FROM totals a, copied b
