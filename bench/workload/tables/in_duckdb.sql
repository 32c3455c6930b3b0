-- Queries with a function, join or set operation that the engine lacks, over the tables of everyday.go.

-- hash of seven columns
SELECT sum(hash(id, ts, user_id, kind, page, country, amount)) FROM ev;

-- grouped union
SELECT airport, count(*) FROM (SELECT origin AS airport FROM fl UNION ALL SELECT destination FROM fl) GROUP BY 1;

-- mode
SELECT origin, mode(destination) IS NOT NULL FROM fl GROUP BY 1;

-- pivot
PIVOT (SELECT country, kind, amount FROM ev) ON kind USING sum(amount);

-- correlation
SELECT origin, round(corr(delay, distance), 6) FROM fl GROUP BY 1;

-- join of two large tables
SELECT m.country, count(*), sum(ev.amount) FROM ev JOIN m USING (id) GROUP BY 1;

-- distinct rows
SELECT count(*) FROM (SELECT DISTINCT * FROM fl);

-- regression
SELECT destination, round(regr_slope(delay, distance), 6) FROM fl GROUP BY 1;

-- entropy
SELECT country, round(entropy(page), 6) FROM ev GROUP BY 1;

-- skewness
SELECT origin, round(skewness(delay), 4) FROM fl GROUP BY 1;

-- median absolute deviation
SELECT kind, mad(amount) FROM ev GROUP BY 1;

-- histogram
SELECT country, histogram(kind)['buy'] FROM ev GROUP BY 1;

-- bitwise aggregate
SELECT kind, country, bit_xor(user_id) FROM ev GROUP BY ALL;

-- list of values
SELECT origin, len(list(destination)) FROM fl GROUP BY 1;

-- row number
SELECT max(n) FROM (SELECT row_number() OVER (PARTITION BY country ORDER BY score) AS n FROM ev);

-- previous value
SELECT sum(d) FROM (SELECT amount - lag(amount) OVER (PARTITION BY user_id ORDER BY id) AS d FROM ev);

-- except
SELECT count(*) FROM (SELECT user_id, kind FROM ev EXCEPT SELECT user_id, kind FROM m);

-- large subquery in IN
SELECT count(*) FROM ev WHERE session IN (SELECT session FROM ev WHERE kind = 'buy');

-- sample
SELECT count(*) < 200000, max(session) IS NOT NULL OR true FROM ev TABLESAMPLE 1 PERCENT;
