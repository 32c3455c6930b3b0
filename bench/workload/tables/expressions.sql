-- Expressions outside the fast paths for plain columns, over the tables of everyday.go.

-- remainder in WHERE
SELECT count(*) FROM ev WHERE id % 100 = 7;

-- remainder in GROUP BY
SELECT id % 16, count(*) FROM ev GROUP BY 1;

-- floor in GROUP BY
SELECT floor(score / 100), count(*) FROM ev GROUP BY 1;

-- strftime
SELECT max(strftime(ts, '%Y-%m-%d %H:%M')) FROM ev;

-- upper and LIKE
SELECT count(*) FROM ev WHERE upper(session) LIKE 'AB%';

-- remainder in a join
SELECT count(*) FROM ev a JOIN (SELECT id FROM m WHERE id < 290000) b ON a.id % 290000 = b.id;

-- 30 alternatives
SELECT count(*) FROM ev WHERE
  (product = 0 AND country = 'c0') OR (product = 13 AND country = 'c1') OR (product = 26 AND country = 'c2') OR
  (product = 39 AND country = 'c3') OR (product = 52 AND country = 'c4') OR (product = 65 AND country = 'c5') OR
  (product = 78 AND country = 'c6') OR (product = 91 AND country = 'c7') OR (product = 104 AND country = 'c8') OR
  (product = 117 AND country = 'c9') OR (product = 130 AND country = 'c10') OR (product = 143 AND country = 'c11') OR
  (product = 156 AND country = 'c12') OR (product = 169 AND country = 'c13') OR (product = 182 AND country = 'c14') OR
  (product = 195 AND country = 'c15') OR (product = 208 AND country = 'c16') OR (product = 221 AND country = 'c17') OR
  (product = 234 AND country = 'c18') OR (product = 247 AND country = 'c19') OR (product = 260 AND country = 'c20') OR
  (product = 273 AND country = 'c21') OR (product = 286 AND country = 'c22') OR (product = 299 AND country = 'c23') OR
  (product = 312 AND country = 'c24') OR (product = 325 AND country = 'c25') OR (product = 338 AND country = 'c26') OR
  (product = 351 AND country = 'c27') OR (product = 364 AND country = 'c28') OR (product = 377 AND country = 'c29');
