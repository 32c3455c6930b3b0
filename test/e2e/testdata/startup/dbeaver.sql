-- DBeaver, its tree of a PostgreSQL database: dbeaver/dbeaver at commit 01cd8c42d595

SELECT current_schema(), session_user;
----
current_schema|session_user
public|admin

SHOW search_path;
----
search_path
"$user", public

SHOW TRANSACTION ISOLATION LEVEL;
----
transaction_isolation
read committed

-- The database, with all columns of the catalog
-- values: lake
-- columns: datname, datallowconn, datistemplate
SELECT d.oid, d.* FROM pg_catalog.pg_database d WHERE NOT datistemplate AND datallowconn AND d.datname = $1;
----
datname|datallowconn|datistemplate
lake|t|f

-- Words that are no names
SELECT count(word) > 50 AS many FROM pg_catalog.pg_get_keywords() WHERE word <> ALL ('{select,from,"null"}'::text[]);
----
many
t

-- Schemas
-- columns: nspname, description
-- needed: ^(public|shop|pg_catalog|information_schema)\|
SELECT s.oid, s.*, d.description FROM pg_catalog.pg_namespace s
LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid = s.oid AND d.classoid = 'pg_namespace'::regclass AND d.objsubid = 0 AND s.nspname = 'shop'
ORDER BY nspname;
----
nspname|description
information_schema|NULL
pg_catalog|NULL
pg_toast|NULL
public|NULL
shop|NULL

-- Types
-- values: 11
-- columns: oid, typname, typtype, typcategory, typlen, base
SELECT t.oid, t.*, c.relkind, format_type(nullif(t.typbasetype, 0), t.typtypmod) AS base
FROM pg_catalog.pg_type t
LEFT OUTER JOIN pg_catalog.pg_type item ON item.oid = t.typelem
LEFT OUTER JOIN pg_catalog.pg_class c ON c.oid = t.typrelid
WHERE (c.relkind = 'c' OR c.relkind IS NULL) AND (item.typcategory <> 'C' OR item.typcategory IS NULL) AND t.typnamespace = $1 AND t.oid IN (16, 20, 25, 1016, 1114, 1700)
ORDER BY t.oid;
----
oid|typname|typtype|typcategory|typlen|base
16|bool|b|B|1|NULL
20|int8|b|N|8|NULL
25|text|b|S|-1|NULL
1016|_int8|b|A|-1|NULL
1114|timestamp|b|D|8|NULL
1700|numeric|b|N|-1|NULL

-- Tables and views of a schema, with what DBeaver needs for partitions and sequences
-- values: 2200
-- columns: relname, relkind, relispartition, relpersistence, description, bounds, parts, objid
SELECT t.oid, t.*, d.description, pg_catalog.pg_get_expr(t.relpartbound, t.oid) AS bounds, pg_catalog.pg_get_partkeydef(t.oid) AS parts, o.objid
FROM pg_catalog.pg_class t
LEFT OUTER JOIN pg_catalog.pg_description d ON d.classoid = 'pg_class'::regclass AND d.objoid = t.oid AND d.objsubid = 0
LEFT OUTER JOIN pg_depend o ON o.refobjid = t."oid" AND o.classid = o.refclassid AND o.refobjsubid <> 0 AND o.deptype = 'i'
WHERE t.relkind NOT IN ('c', 'i', 'I') AND t.relnamespace = $1
ORDER BY relname;
----
relname|relkind|relispartition|relpersistence|description|bounds|parts|objid
Order-Lines|r|f|p|NULL|NULL|NULL|NULL
italy|v|f|p|NULL|NULL|NULL|NULL
orders|r|f|p|NULL|NULL|NULL|NULL

-- Columns of the tables of a schema
-- values: 2200
-- columns: relname, attname, attnum, atttypid, atttypmod, attnotnull, attidentity, initial, description
SELECT t.relname, a.*, pg_catalog.pg_get_expr(i.adbin, i.adrelid, true) AS initial, d.description, o.objid
FROM pg_catalog.pg_attribute a
INNER JOIN pg_catalog.pg_class t ON (t.oid = a.attrelid)
LEFT OUTER JOIN pg_catalog.pg_attrdef i ON (i.adrelid = a.attrelid AND i.adnum = a.attnum)
LEFT OUTER JOIN pg_catalog.pg_description d ON (d.objoid = t.oid AND d.objsubid = a.attnum)
LEFT OUTER JOIN pg_depend o ON o.refobjid = a.attrelid AND o.refobjsubid = a.attnum AND o.classid = o.refclassid AND o.deptype = 'i'
WHERE t.relkind NOT IN ('c', 'i', 'I') AND t.relnamespace = $1 AND NOT a.attisdropped AND a.attnum > 0
ORDER BY t.relname, a.attnum;
----
relname|attname|attnum|atttypid|atttypmod|attnotnull|attidentity|initial|description
Order-Lines|id|1|20|-1|t|''|NULL|NULL
Order-Lines|orderId|2|20|-1|f|''|NULL|NULL
italy|id|1|20|-1|f|''|NULL|NULL
italy|total|2|1700|655366|f|''|NULL|NULL
orders|id|1|20|-1|t|''|NULL|NULL
orders|country|2|25|-1|f|''|NULL|NULL
orders|total|3|1700|655366|f|''|NULL|NULL
orders|placed|4|1114|-1|f|''|NULL|NULL
orders|paid|5|16|-1|f|''|NULL|NULL
orders|day|6|1082|-1|f|''|NULL|NULL
orders|weight|7|701|-1|f|''|NULL|NULL
orders|ratio|8|700|-1|f|''|NULL|NULL
orders|small|9|21|-1|f|''|NULL|NULL
orders|n|10|23|-1|f|''|NULL|NULL
orders|key|11|2950|-1|f|''|NULL|NULL

-- Keys, checks and indexes of a schema
-- values: 2200
-- columns: conname
SELECT k.oid, k.*, t.relname AS owner, r.relnamespace AS place, CASE WHEN k.contype = 'c' THEN "substring"(pg_get_constraintdef(k.oid), 7) ELSE NULL END AS condition
FROM pg_catalog.pg_constraint k
INNER JOIN pg_catalog.pg_class t ON t.oid = k.conrelid
LEFT OUTER JOIN pg_catalog.pg_class r ON r.oid = k.confrelid
LEFT OUTER JOIN pg_catalog.pg_description d ON d.classoid = 'pg_constraint'::regclass AND d.objoid = k.oid AND d.objsubid = 0
WHERE t.relnamespace = $1
ORDER BY k.oid;
----
SELECT 0

-- values: 2200
-- columns: relname
SELECT i.*, i.indkey AS numbers, c.relname, t.relname AS owner, pg_catalog.pg_get_expr(i.indpred, i.indrelid) AS condition, pg_catalog.pg_get_expr(i.indexprs, i.indrelid, true) AS items,
	pg_catalog.pg_relation_size(i.indexrelid) AS bytes, pg_catalog.pg_stat_get_numscans(i.indexrelid) AS scans
FROM pg_catalog.pg_index i
INNER JOIN pg_catalog.pg_class t ON t.oid = i.indrelid
INNER JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
WHERE c.relnamespace = $1 ORDER BY c.relname;
----
SELECT 0

-- The text of a view
SELECT pg_catalog.pg_get_viewdef(c.oid, true) LIKE '%FROM orders%' AS "reads orders" FROM pg_catalog.pg_class c WHERE c.relname = 'italy';
----
reads orders
t

-- The size of each table, which is another one here
-- values: 2200
-- columns: relname
SELECT t.relname, t.oid, pg_catalog.pg_relation_size(t.oid) AS bytes, pg_catalog.pg_total_relation_size(t.oid) AS total FROM pg_class t WHERE t.relkind = 'r' AND t.relnamespace = $1;
----
relname
orders
Order-Lines

-- Triggers, rules, policies, functions and parents of a table
-- values: 2200
-- columns: tgname
SELECT g.oid, g.*, p.pronamespace AS place, d.description FROM pg_catalog.pg_trigger g
LEFT OUTER JOIN pg_catalog.pg_proc p ON p.oid = g.tgfoid
LEFT OUTER JOIN pg_catalog.pg_description d ON d.objsubid = 0 AND d.objoid = g.oid
WHERE NOT g.tgisinternal AND g.tgrelid = $1;
----
SELECT 0

SELECT r.rulename, pg_get_ruledef(r.oid) AS text FROM pg_rewrite r WHERE r.rulename <> '_RETURN'::name AND r.ev_class = 2200;
----
SELECT 0

SELECT p.policyname FROM pg_catalog.pg_policies p WHERE tablename = 'orders' AND schemaname = 'public';
----
SELECT 0

-- values: 2200
-- columns: proname
SELECT f.oid AS number, f.*, pg_catalog.pg_get_expr(f.proargdefaults, 0) AS initial FROM pg_catalog.pg_proc f
LEFT OUTER JOIN pg_catalog.pg_namespace s ON s.oid = f.pronamespace WHERE f.prokind <> 'a' AND f.pronamespace = $1 ORDER BY f.proname;
----
SELECT 0

SELECT i.inhseqno, c.relnamespace FROM pg_catalog.pg_inherits i, pg_catalog.pg_class c WHERE c.oid = i.inhparent AND i.inhrelid = 2200 ORDER BY i.inhseqno;
----
SELECT 0

-- What depends on a table
SELECT DISTINCT o.deptype, coalesce(t.relname, k.conname, f.proname, g.tgname, y.typname, l.lanname, r.rulename, s.nspname) AS name,
	CASE WHEN t.relkind IS NOT NULL THEN t.relkind::text || coalesce(o.objsubid::text, '')::text WHEN k.oid IS NOT NULL THEN 'C'::text || contype::text ELSE '' END AS kind
FROM pg_depend o
LEFT JOIN pg_class t ON t.oid = o.objid
LEFT JOIN pg_attribute a ON a.attrelid = o.objid AND a.attnum = o.objsubid
LEFT JOIN pg_proc f ON f.oid = o.objid
LEFT JOIN pg_trigger g ON g.oid = o.objid
LEFT JOIN pg_type y ON y.oid = o.objid
LEFT JOIN pg_constraint k ON k.oid = o.objid
LEFT JOIN pg_rewrite r ON r.oid = o.objid
LEFT JOIN pg_language l ON l.oid = o.objid
LEFT JOIN pg_namespace s ON s.oid = o.objid
LEFT JOIN pg_attrdef i ON i.oid = o.objid
WHERE o.refobjid = 1 ORDER BY kind;
----
SELECT 0

-- Users, encodings and disks
-- columns: rolname, rolcanlogin
-- needed: ^admin\|
SELECT u.oid, u.*, d.description FROM pg_catalog.pg_roles u LEFT JOIN pg_catalog.pg_shdescription d ON d.objoid = u.oid ORDER BY u.rolname;
----
rolname|rolcanlogin
admin|t
pg_checkpoint|f
pg_database_owner|f
pg_execute_server_program|f
pg_monitor|f
pg_read_all_data|f
pg_read_all_settings|f
pg_read_all_stats|f
pg_read_server_files|f
pg_signal_backend|f
pg_stat_scan_tables|f
pg_write_all_data|f
pg_write_server_files|f
reader|f
writer|f

SELECT e.contoencoding AS number, pg_catalog.pg_encoding_to_char(e.contoencoding) AS name FROM pg_catalog.pg_conversion e WHERE e.conname = 'none' GROUP BY e.contoencoding ORDER BY 2;
----
SELECT 0

-- columns: spcname
-- needed: ^pg_default
SELECT s.oid, s.*, pg_tablespace_location(s.oid) AS path FROM pg_catalog.pg_tablespace s ORDER BY s.oid;
----
spcname
pg_default
pg_global

-- The search for names, and the rows of a table
-- columns: relname, nspname
SELECT t.oid, t.*, s.nspname FROM pg_catalog.pg_class t, pg_catalog.pg_namespace s WHERE t.relname ILIKE '%ORD%' AND t.relkind IN ('r', 'v', 'm') AND s.oid = t.relnamespace AND s.nspname = 'public' ORDER BY t.relname LIMIT 100;
----
relname|nspname
Order-Lines|public
orders|public

SELECT t.* FROM shop.customers t LIMIT 200;
----
SELECT 0
