-- Metabase, its driver for PostgreSQL: metabase/metabase at commit 001915e92203

-- The time zone of the session
SET SESSION TIMEZONE TO 'UTC';
----
SET

-- Tables and views with descriptions and numbers of rows
SELECT n.nspname AS place, c.relname AS name, CASE c.relkind WHEN 'r' THEN 'TABLE' WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE NULL END AS kind, d.description
FROM pg_catalog.pg_class AS c
INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = c.relnamespace
LEFT JOIN pg_catalog.pg_description AS d ON d.objoid = c.oid AND d.classoid = 'pg_class'::regclass AND d.objsubid = 0
LEFT JOIN pg_stat_user_tables AS s ON s.schemaname = n.nspname AND s.relname = c.relname
WHERE c.relkind IN ('r', 'p', 'v', 'f', 'm') AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND nullif(s.n_live_tup, -1) IS DISTINCT FROM -1
ORDER BY kind, place, name;
----
place|name|kind|description
public|Order-Lines|TABLE|NULL
public|orders|TABLE|NULL
shop|customers|TABLE|NULL
public|italy|VIEW|NULL

-- Columns with their comments and primary keys
SELECT c.table_schema AS "table-schema", c.table_name AS "table-name", c.ordinal_position - 1 AS "position", c.column_name AS "name",
	CASE WHEN c.udt_schema IN ('pg_catalog', 'public') THEN format('%s', c.udt_name) ELSE format('"%s"."%s"', c.udt_schema, c.udt_name) END AS "database-type",
	key.column_name IS NOT NULL AS "pk?",
	col_description(CAST(CAST(format('%I.%I', CAST(c.table_schema AS text), CAST(c.table_name AS text)) AS regclass) AS oid), c.ordinal_position) AS "comment",
	column_default IS NULL AND is_nullable = 'NO' AS "required", column_default LIKE '%nextval(%' OR is_identity <> 'NO' AS "counts", is_generated = 'ALWAYS' AS "generated"
FROM information_schema.columns AS c
LEFT JOIN (
	SELECT used.table_schema, used.table_name, used.column_name FROM information_schema.key_column_usage AS used
	INNER JOIN information_schema.table_constraints AS owner ON owner.constraint_name = used.constraint_name AND owner.table_schema = used.table_schema
	WHERE owner.constraint_type = 'PRIMARY KEY'
) AS key ON key.table_schema = c.table_schema AND key.table_name = c.table_name AND key.column_name = c.column_name
WHERE c.table_schema !~ '^information_schema|pg_'
UNION ALL
SELECT n.nspname, t.relname, a.attnum - 1, a.attname, format('%s', y.typname), false, col_description(t.oid, a.attnum), false, false, false
FROM pg_catalog.pg_attribute AS a
INNER JOIN pg_catalog.pg_class AS t ON t.oid = a.attrelid
INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = t.relnamespace
INNER JOIN pg_catalog.pg_type AS y ON y.oid = a.atttypid
WHERE t.relkind = 'm' AND a.attnum > 0
ORDER BY "table-schema", "table-name", "position";
----
table-schema|table-name|position|name|database-type|pk?|comment|required|counts|generated
public|Order-Lines|0|id|int8|f|NULL|t|NULL|f
public|Order-Lines|1|orderId|int8|f|NULL|f|NULL|f
public|italy|0|id|int8|f|NULL|f|NULL|f
public|italy|1|total|numeric|f|NULL|f|NULL|f
public|orders|0|id|int8|f|NULL|t|NULL|f
public|orders|1|country|text|f|NULL|f|NULL|f
public|orders|2|total|numeric|f|NULL|f|NULL|f
public|orders|3|placed|timestamp|f|NULL|f|NULL|f
public|orders|4|paid|bool|f|NULL|f|NULL|f
public|orders|5|day|date|f|NULL|f|NULL|f
public|orders|6|weight|float8|f|NULL|f|NULL|f
public|orders|7|ratio|float4|f|NULL|f|NULL|f
public|orders|8|small|int2|f|NULL|f|NULL|f
public|orders|9|n|int4|f|NULL|f|NULL|f
public|orders|10|key|uuid|f|NULL|f|NULL|f
shop|customers|0|id|int8|f|NULL|t|NULL|f
shop|customers|1|name|text|f|NULL|f|NULL|f

-- Foreign keys
SELECT a.relname AS "from", a_column.attname AS "column", b.relname AS "to", b_column.attname AS "key"
FROM pg_constraint AS c
INNER JOIN pg_class AS a ON a.oid = c.conrelid
INNER JOIN pg_class AS b ON b.oid = c.confrelid
INNER JOIN pg_attribute AS a_column ON a_column.attrelid = a.oid
INNER JOIN pg_attribute AS b_column ON b_column.attrelid = b.oid
WHERE c.contype = 'f'::char AND a_column.attnum = ANY(c.conkey) AND b_column.attnum = ANY(c.confkey)
ORDER BY 1, 2;
----
SELECT 0

-- Columns with an index
SELECT found.name, trim(both '"' from pg_catalog.pg_get_indexdef(found.index, found.place, false)) AS "column"
FROM (
	SELECT t.relname AS name, i.indexrelid AS index, (information_schema._pg_expandarray(i.indkey)).n AS place
	FROM pg_catalog.pg_index AS i
	INNER JOIN pg_catalog.pg_class AS t ON t.oid = i.indrelid
	INNER JOIN pg_catalog.pg_namespace AS n ON n.oid = t.relnamespace
	WHERE pg_catalog.pg_get_expr(i.indpred, i.indrelid) IS NULL AND n.nspname !~ '^information_schema|pg_'
) AS found
WHERE found.place = 1;
----
SELECT 0

-- All about the indexes of a table
-- values: public, orders
SELECT named.relname AS index, kind.amname AS kind, i.indisunique, i.indisvalid, pg_get_expr(i.indpred, i.indrelid) AS condition, pg_get_indexdef(i.indexrelid) AS text,
	ARRAY(
		SELECT coalesce(a.attname, pg_get_indexdef(i.indexrelid, part.place::int, true)) FROM unnest(i.indkey[0:i.indnkeyatts - 1]) WITH ORDINALITY AS part(number, place)
		LEFT JOIN pg_attribute a ON a.attnum = part.number AND a.attrelid = i.indrelid ORDER BY part.place
	) AS columns
FROM pg_index i
JOIN pg_class t ON t.oid = i.indrelid
JOIN pg_class named ON named.oid = i.indexrelid
JOIN pg_namespace n ON n.oid = t.relnamespace
JOIN pg_am kind ON kind.oid = named.relam
WHERE n.nspname = coalesce($1, current_schema()) AND t.relname = $2 ORDER BY named.relname;
----
SELECT 0

-- Types with fixed values
SELECT n.nspname, t.typname FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid IN (SELECT enumtypid FROM pg_enum);
----
SELECT 0

-- What the user may read
WITH allowed AS (
	SELECT t.schemaname AS place, t.name, pg_catalog.has_any_column_privilege(current_user, '"' || replace(t.schemaname, '"', '""') || '"."' || replace(t.name, '"', '""') || '"', 'select') AS read
	FROM (
		SELECT schemaname, tablename AS name FROM pg_catalog.pg_tables
		UNION SELECT schemaname, viewname FROM pg_catalog.pg_views
		UNION SELECT schemaname, matviewname FROM pg_catalog.pg_matviews
	) t
	WHERE t.schemaname !~ '^pg_' AND t.schemaname <> 'information_schema' AND pg_catalog.has_schema_privilege(current_user, t.schemaname, 'usage')
)
SELECT a.* FROM allowed a ORDER BY 1, 2;
----
place|name|read
public|Order-Lines|t
public|italy|t
public|orders|t
shop|customers|t

-- Is the table there?
SELECT true AS "_" FROM "public"."orders" WHERE 1 <> 1 LIMIT 0;
----
SELECT 0

-- Values for a filter, and a sample of the rows
SELECT "public"."orders"."country" AS "country" FROM "public"."orders" GROUP BY "public"."orders"."country" ORDER BY "public"."orders"."country" ASC LIMIT 1000;
----
country
FR
IT
NULL

SELECT "public"."orders"."id" AS "id", substring("public"."orders"."country", 1, 1234) AS "start" FROM "public"."orders" TABLESAMPLE SYSTEM (100) ORDER BY 1 LIMIT 10000;
----
id|start
1|IT
2|FR
3|NULL

-- The names of these columns count.
SELECT quote_ident('a b');
----
quote_ident
"a b"

SELECT current_user;
----
current_user
admin

SET ROLE NONE;
----
SET
