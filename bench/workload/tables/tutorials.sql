-- 40 questions that public tutorials and benchmarks ask, written for the tables of everyday.go without regard to the
-- functions of Tarn's engine. Do not change a query to make Tarn faster. The questions come from ClickHouse's OnTime
-- tutorial, Mark Litwintschik's taxi benchmark, the AMPLab Big Data Benchmark, Mode's SQL tutorial, PostgreSQL Exercises
-- and DuckDB's guides.

-- OnTime: flights by day of the week
SELECT dayname(ts), count(*) AS n FROM fl GROUP BY 1 ORDER BY n DESC;

-- OnTime: late flights by airport
SELECT origin, count(*) AS n FROM fl WHERE delay > 10 GROUP BY origin ORDER BY n DESC, origin LIMIT 10;

-- OnTime: share of late flights, with a join
SELECT origin, late * 100 / total AS share FROM (SELECT origin, count(*) AS late FROM fl WHERE delay > 10 GROUP BY 1)
JOIN (SELECT origin, count(*) AS total FROM fl GROUP BY 1) USING (origin) ORDER BY share DESC, origin;

-- OnTime: share of late flights by month
SELECT month(ts), avg((delay > 10)::INT) * 100 FROM fl GROUP BY 1 ORDER BY 1;

-- OnTime: destinations with the most direct connections
SELECT destination, count(DISTINCT origin) AS n FROM fl GROUP BY 1 ORDER BY n DESC, 1 LIMIT 10;

-- OnTime: mean of monthly counts
SELECT avg(n) FROM (SELECT year(ts), month(ts), count(*) AS n FROM fl GROUP BY ALL);

-- OnTime: busiest routes in both directions
SELECT least(origin, destination) || '-' || greatest(origin, destination) AS route, count(*) AS n FROM fl
GROUP BY 1 ORDER BY n DESC, route LIMIT 10;

-- Taxi: trips by year and rounded distance
SELECT origin, extract(year FROM ts), round(distance / 100), count(*) FROM fl GROUP BY 1, 2, 3;

-- Taxi: weekday and hour
SELECT isodow(ts), hour(ts), avg(delay), quantile_cont(distance, 0.9) FROM fl GROUP BY ALL;

-- AMPLab: selection
SELECT page, score FROM ev WHERE score > 999;

-- AMPLab: aggregation by a prefix
SELECT substr(session, 1, 3), sum(amount) FROM ev GROUP BY 1;

-- AMPLab: join with a range of days
SELECT email, sum(amount) AS revenue, avg(score) FROM users JOIN ev USING (user_id)
WHERE ts BETWEEN '2026-01-10' AND '2026-02-10' GROUP BY email ORDER BY revenue DESC, email LIMIT 1;

-- Mode: weekly active users
SELECT date_trunc('week', ts), count(DISTINCT user_id) FROM ev WHERE kind <> 'view' GROUP BY 1 ORDER BY 1;

-- Mode: retention by cohort
SELECT date_trunc('month', joined), date_diff('month', joined, ts::DATE), count(DISTINCT user_id)
FROM users JOIN ev USING (user_id) WHERE kind = 'buy' GROUP BY ALL;

-- Mode: funnel
SELECT count(viewed), count(*) FILTER (carted > viewed), count(*) FILTER (bought > carted AND carted > viewed)
FROM (SELECT min(ts) FILTER (kind = 'view') AS viewed, min(ts) FILTER (kind = 'cart') AS carted,
  min(ts) FILTER (kind = 'buy') AS bought FROM ev GROUP BY user_id);

-- Mode: sessions from gaps
SELECT count(*) FILTER (gap IS NULL OR gap > INTERVAL 30 MINUTE)
FROM (SELECT ts - lag(ts) OVER (PARTITION BY user_id ORDER BY ts) AS gap FROM ev);

-- Mode: test groups
SELECT plan, count(*), avg(n), stddev(n) FROM (SELECT plan, user_id, count(id) AS n
  FROM users LEFT JOIN ev USING (user_id) GROUP BY ALL) GROUP BY 1;

-- Mode: pivot with CASE
SELECT country, sum(CASE WHEN kind = 'buy' THEN amount END), sum(CASE WHEN kind = 'cart' THEN amount END),
  count(CASE WHEN kind = 'view' THEN 1 END) FROM ev GROUP BY 1;

-- Mode: cleaning strings
SELECT split_part(page, '/', 3), replace(upper(left(kind, 2)), 'C', 'K'), count(*) FROM ev GROUP BY ALL;

-- Mode: quartiles
SELECT quartile, min(amount), max(amount) FROM (SELECT amount, ntile(4) OVER (ORDER BY amount) AS quartile FROM ev
  WHERE kind = 'buy') GROUP BY 1;

-- Mode: running total
SELECT ts::DATE AS day, sum(sum(amount)) OVER (ORDER BY ts::DATE) FROM ev GROUP BY 1;

-- Exercises: members who never bought
SELECT count(*) FROM users u WHERE NOT EXISTS (SELECT 1 FROM ev WHERE ev.user_id = u.user_id AND kind = 'buy');

-- Exercises: totals with ROLLUP
SELECT country, month(ts), sum(amount) FROM ev GROUP BY ROLLUP (country, month(ts));

-- Exercises: the top three with ties
SELECT product, total FROM (SELECT product, sum(amount) AS total, rank() OVER (ORDER BY sum(amount) DESC) AS place
  FROM ev GROUP BY 1) WHERE place <= 3;

-- Exercises: first booking of each member
SELECT count(*), max(first_at) FROM (SELECT email, min(ts) AS first_at FROM users JOIN ev USING (user_id)
  WHERE ts >= '2026-02-01' GROUP BY email);

-- Exercises: rolling mean over a calendar
SELECT day, (SELECT sum(amount) FROM ev WHERE ts > day - INTERVAL 14 DAY AND ts < day + INTERVAL 1 DAY) / 15
FROM generate_series(TIMESTAMP '2026-02-01', TIMESTAMP '2026-02-07', INTERVAL 1 DAY) AS days(day);

-- Exercises: rows above the mean of their group
SELECT count(*) FROM ev e WHERE amount > (SELECT avg(amount) * 1.9 FROM ev WHERE product = e.product);

-- Exercises: search without case
SELECT count(*) FROM ev WHERE page ILIKE '%ITEM-9_' AND country IN ('c1', 'c2');

-- Exercises: domains of addresses
SELECT regexp_extract(email, '@(.*)', 1), count(*), sum(amount) FROM users JOIN ev USING (user_id) GROUP BY 1;

-- Exercises: a page of results
SELECT id, session FROM ev ORDER BY amount DESC, id LIMIT 20 OFFSET 5000;

-- DuckDB: the newest row of each user
SELECT sum(amount) FROM (SELECT amount FROM ev QUALIFY row_number() OVER (PARTITION BY user_id ORDER BY id DESC) = 1);

-- DuckDB: DISTINCT ON
SELECT DISTINCT ON (country) country, id, score FROM ev ORDER BY country, score DESC, id;

-- DuckDB: the top three of each group
SELECT origin, max(delay, 3)::TEXT FROM fl GROUP BY 1;

-- DuckDB: as-of join
SELECT count(*), sum(b.amount - c.amount) FROM (FROM ev WHERE kind = 'buy') b
ASOF JOIN (FROM ev WHERE kind = 'cart') c ON b.user_id = c.user_id AND b.ts >= c.ts;

-- DuckDB: all columns at once
SELECT min(COLUMNS(*)), max(COLUMNS(*)) FROM fl;

-- DuckDB: unpivot
SELECT name, avg(value) FROM (UNPIVOT (SELECT delay, distance FROM fl) ON delay, distance) GROUP BY 1;

-- DuckDB: tumbling windows
SELECT time_bucket(INTERVAL 6 HOUR, ts), arg_min(amount, ts), arg_max(amount, ts), max(amount) FROM ev GROUP BY 1;

-- DuckDB: duplicates
SELECT count(*) FROM (SELECT ts, origin, destination FROM fl GROUP BY ALL HAVING count(*) > 1);

-- DuckDB: outliers by standard score
SELECT count(*) FROM (SELECT (delay - avg(delay) OVER w) / stddev(delay) OVER w AS z FROM fl
  WINDOW w AS (PARTITION BY origin)) WHERE z > 3.0001;

-- DuckDB: words of a path
SELECT word, count(*) AS n FROM (SELECT unnest(string_split(page, '/')) AS word FROM m) GROUP BY 1
ORDER BY n DESC, word LIMIT 10;
