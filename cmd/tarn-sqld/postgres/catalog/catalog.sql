-- The system catalogs of PostgreSQL 15, as far as clients ask for them. Each statement that names one of these
-- views or functions gets it in its connection. Columns that no client has asked for are missing.
--
-- Package catalog adds tarn_objects (oid, kind, schema, name, rows, bytes, query, comment, owner, acl, secured, populated, columns), tarn_columns (relid,
-- num, name, type, modifier, required, initial, comment, acl), tarn_constraints (oid, relid, name, kind, condition, keys),
-- tarn_dependencies (objid, refobjid), tarn_settings (name, setting), tarn_sessions (see session.go), and tarn_roles, tarn_members,
-- tarn_grants and tarn_policies (see rights.go). $pid is a number,
-- $user and $database are texts, $path is a list of texts,
-- and $catalogs maps the names of catalogs to their OIDs.

-- Types

CREATE VIEW tarn_types AS SELECT * FROM (VALUES
	(16, 'bool', 'boolean', 1, 'B', 1000), (17, 'bytea', 'bytea', -1, 'U', 1001), (18, 'char', '"char"', 1, 'Z', 1002),
	(19, 'name', 'name', 64, 'S', 1003), (20, 'int8', 'bigint', 8, 'N', 1016), (21, 'int2', 'smallint', 2, 'N', 1005),
	(22, 'int2vector', 'int2vector', -1, 'A', 1006), (23, 'int4', 'integer', 4, 'N', 1007), (24, 'regproc', 'regproc', 4, 'N', 1008),
	(25, 'text', 'text', -1, 'S', 1009), (26, 'oid', 'oid', 4, 'N', 1028), (114, 'json', 'json', -1, 'U', 199),
	(700, 'float4', 'real', 4, 'N', 1021), (701, 'float8', 'double precision', 8, 'N', 1022), (705, 'unknown', 'unknown', -2, 'X', 0),
	(1042, 'bpchar', 'character', -1, 'S', 1014), (1043, 'varchar', 'character varying', -1, 'S', 1015), (1082, 'date', 'date', 4, 'D', 1182),
	(1083, 'time', 'time without time zone', 8, 'D', 1183), (1114, 'timestamp', 'timestamp without time zone', 8, 'D', 1115),
	(1184, 'timestamptz', 'timestamp with time zone', 8, 'D', 1185), (1186, 'interval', 'interval', 16, 'T', 1187),
	(1700, 'numeric', 'numeric', -1, 'N', 1231), (2205, 'regclass', 'regclass', 4, 'N', 2210), (2206, 'regtype', 'regtype', 4, 'N', 2211),
	(2950, 'uuid', 'uuid', 16, 'U', 2951), (3802, 'jsonb', 'jsonb', -1, 'U', 3807)
) AS t(oid, typname, long, typlen, typcategory, typarray);

CREATE VIEW tarn_all_types AS
	SELECT oid, typname, long, typlen, typcategory, typarray, 0 AS typelem FROM tarn_types
	UNION ALL SELECT typarray, '_' || typname, long || '[]', -1, 'A', 0, oid FROM tarn_types WHERE typarray > 0;

CREATE MACRO tarn_storage(_type, _length) AS CASE WHEN _type = 1700 THEN 'm' WHEN _length > 0 THEN 'p' ELSE 'x' END;

-- The input and output functions, by whose names ADBC recognizes types.
CREATE VIEW tarn_functions AS FROM (VALUES (750, 'array_in'), (751, 'array_out'), (2400, 'array_recv'), (2401, 'array_send')) AS t(oid, proname)
	UNION ALL SELECT base + oid, typname || if(typcategory IN ('D', 'T') OR typname IN ('json', 'jsonb', 'numeric', 'uuid'), '_', '') || suffix
	FROM tarn_types, (VALUES (5000, 'recv'), (9000, 'send')) AS t(base, suffix);

-- The result of asyncpg's type introspection. It needs bytes for the "char" columns, and arrays of a built-in type.
CREATE MACRO tarn_typeinfo(_oids) AS TABLE SELECT oid::BIGINT AS oid, 'pg_catalog' AS ns, typname AS name, 'b'::BLOB AS kind, NULL::BIGINT AS basetype, typelem::BIGINT AS elemtype,
	if(typelem > 0, ','::BLOB, NULL) AS elemdelim, NULL::BIGINT AS range_subtype, NULL::VARCHAR[] AS attrtypoids, NULL::VARCHAR[] AS attrnames, (typelem = 0)::INTEGER AS depth,
	NULL::VARCHAR AS basetype_name, if(typelem > 0, long[:-3], '-') AS elemtype_name, NULL::VARCHAR AS range_subtype_name
	FROM tarn_all_types WHERE list_has_any(_oids, [oid, typarray]) ORDER BY depth DESC;

CREATE VIEW pg_type AS SELECT oid::BIGINT AS oid, typname, 11::BIGINT AS typnamespace, 10::BIGINT AS typowner, typlen::SMALLINT AS typlen, typlen BETWEEN 1 AND 8 AS typbyval,
	CASE typcategory WHEN 'X' THEN 'p' ELSE 'b' END AS typtype, typcategory, false AS typispreferred, true AS typisdefined, ',' AS typdelim, 0::BIGINT AS typrelid, typelem::BIGINT AS typelem, typarray::BIGINT AS typarray,
	CASE WHEN typelem > 0 THEN 750 ELSE 0 END::BIGINT AS typinput, CASE WHEN typelem > 0 THEN 751 ELSE 0 END::BIGINT AS typoutput,
	CASE WHEN typelem > 0 THEN 2400 ELSE 5000 + oid END::BIGINT AS typreceive, CASE WHEN typelem > 0 THEN 2401 ELSE 9000 + oid END::BIGINT AS typsend,
	tarn_storage(oid, typlen) AS typstorage,
	false AS typnotnull, 0::BIGINT AS typbasetype, -1 AS typtypmod, 0 AS typndims, 0::BIGINT AS typcollation, NULL::VARCHAR AS typdefault, NULL::VARCHAR AS typdefaultbin, NULL::VARCHAR AS typacl, 0::BIGINT AS typsubscript
	FROM tarn_all_types;

-- A subquery in a function has names that no argument has: in format_type(oid, -1), oid is that of the caller.
CREATE MACRO format_type(_type, _modifier) AS (SELECT _long || CASE WHEN _number = 1700 AND _modifier >= 4 THEN '(' || ((_modifier - 4) >> 16) || ',' || ((_modifier - 4) & 65535) || ')' ELSE '' END
	FROM (SELECT oid AS _number, long AS _long FROM tarn_all_types) WHERE _number = _type);

CREATE VIEW pg_proc AS SELECT oid::BIGINT AS oid, proname, 11::BIGINT AS pronamespace, 10::BIGINT AS proowner, 12::BIGINT AS prolang, 'f' AS prokind, false AS proretset, 2277::BIGINT AS prorettype,
	1::SMALLINT AS pronargs, [26::BIGINT] AS proargtypes, NULL::VARCHAR AS proargdefaults, NULL::VARCHAR[] AS proargnames, NULL::VARCHAR[] AS proargmodes, NULL::BIGINT[] AS proallargtypes, proname AS prosrc, NULL::VARCHAR[] AS proacl,
	'i' AS provolatile, false AS prosecdef, true AS proisstrict, 's' AS proparallel, false AS proisagg, false AS proiswindow
	FROM tarn_functions;

-- Schemas, tables and views

CREATE VIEW tarn_schemas AS SELECT oid::BIGINT AS oid, name, 10::BIGINT AS owner, '' AS acl FROM (VALUES (11, 'pg_catalog'), (13000, 'information_schema')) AS t(oid, name)
	UNION ALL SELECT oid, name, owner, acl FROM tarn_objects WHERE kind = 'n';

CREATE VIEW tarn_tables AS SELECT o.oid, o.kind, o.schema, s.oid AS namespace, o.name, o.rows, o.bytes, o.query, o.comment, o.columns, o.owner, o.acl, o.secured, o.populated
	FROM tarn_objects o JOIN tarn_schemas s ON s.name = o.schema WHERE o.kind <> 'n';

CREATE VIEW pg_namespace AS SELECT oid, name AS nspname, owner AS nspowner, tarn_acl(acl) AS nspacl FROM tarn_schemas;

-- A primary key has the OID of its index.
CREATE VIEW tarn_rules AS SELECT c.oid, c.relid, c.name, c.kind, c.condition, c.keys::BIGINT[] AS keys, t.schema, t.namespace, t.name AS table_name, t.owner
	FROM tarn_constraints c JOIN tarn_tables t ON t.oid = c.relid;

CREATE VIEW tarn_keys AS SELECT r.oid, r.relid, r.name, r.kind, r.schema, r.table_name, c.name AS column_name, list_position(r.keys, c.num) AS position, c.type, c.modifier
	FROM tarn_rules r JOIN tarn_columns c ON c.relid = r.relid AND list_contains(r.keys, c.num);

CREATE VIEW tarn_relations AS SELECT oid, kind, schema, namespace, name, rows, bytes, columns, owner, acl, secured, populated FROM tarn_tables
	UNION ALL SELECT oid, 'i', schema, namespace, name, 0, 0, len(keys), owner, '', false, true FROM tarn_rules WHERE kind = 'p';

CREATE VIEW pg_class AS SELECT oid, name AS relname, namespace AS relnamespace, 0::BIGINT AS reltype, 0::BIGINT AS reloftype, owner AS relowner, CASE kind WHEN 'r' THEN 2 WHEN 'i' THEN 403 ELSE 0 END::BIGINT AS relam,
	oid AS relfilenode, 0::BIGINT AS reltablespace, (bytes // 8192)::INTEGER AS relpages, rows::FLOAT AS reltuples, 0 AS relallvisible, 0::BIGINT AS reltoastrelid, coalesce(has_key, false) AS relhasindex,
	false AS relisshared, 'p' AS relpersistence, kind AS relkind, columns::SMALLINT AS relnatts, coalesce(checks, 0)::SMALLINT AS relchecks,
	false AS relhasrules, false AS relhastriggers, false AS relhassubclass, secured AS relrowsecurity, false AS relforcerowsecurity, populated AS relispopulated, 'd' AS relreplident,
	false AS relispartition, 0::BIGINT AS relrewrite, tarn_acl(acl) AS relacl, NULL::VARCHAR[] AS reloptions, NULL::VARCHAR AS relpartbound, false AS relhasoids,
	0::BIGINT AS relfrozenxid, 0::BIGINT AS relminmxid
	FROM tarn_relations LEFT JOIN (SELECT relid, bool_or(kind = 'p') AS has_key, count_if(kind = 'c') AS checks FROM tarn_constraints GROUP BY relid) ON relid = oid;

CREATE VIEW pg_attribute AS SELECT relid AS attrelid, name AS attname, type AS atttypid, -1 AS attstattarget, t.typlen::SMALLINT AS attlen, num::SMALLINT AS attnum, 0 AS attndims, -1 AS attcacheoff,
	modifier AS atttypmod, t.typlen BETWEEN 1 AND 8 AS attbyval, 'i' AS attalign, tarn_storage(type, t.typlen) AS attstorage, '' AS attcompression, required AS attnotnull, initial <> '' AS atthasdef, false AS atthasmissing,
	'' AS attidentity, '' AS attgenerated, false AS attisdropped, true AS attislocal, 0 AS attinhcount, 0::BIGINT AS attcollation, tarn_acl(acl) AS attacl, NULL::VARCHAR[] AS attoptions,
	NULL::VARCHAR[] AS attfdwoptions, NULL::VARCHAR AS attmissingval
	FROM (SELECT relid, num, name, type, modifier, required, initial, acl FROM tarn_columns
		UNION ALL SELECT oid, position, column_name, type, modifier, false, '', '' FROM tarn_keys WHERE kind = 'p')
	LEFT JOIN tarn_all_types t ON t.oid = type;

CREATE VIEW pg_attrdef AS SELECT (1 << 30) + 16384 + row_number() OVER (ORDER BY relid, num) AS oid, relid AS adrelid, num::SMALLINT AS adnum, initial AS adbin FROM tarn_columns WHERE initial <> '';

CREATE VIEW pg_constraint AS SELECT oid, name AS conname, namespace AS connamespace, kind AS contype, false AS condeferrable, false AS condeferred, true AS convalidated, relid AS conrelid,
	0::BIGINT AS contypid, if(kind = 'p', oid, 0) AS conindid, 0::BIGINT AS conparentid, 0::BIGINT AS confrelid, ' ' AS confupdtype, ' ' AS confdeltype, ' ' AS confmatchtype, true AS conislocal,
	0 AS coninhcount, kind = 'p' AS connoinherit, keys::SMALLINT[] AS conkey, NULL::SMALLINT[] AS confkey, if(kind = 'c', '(' || condition || ')', NULL) AS conbin
	FROM tarn_rules;

CREATE VIEW pg_index AS SELECT oid AS indexrelid, relid AS indrelid, len(keys)::SMALLINT AS indnatts, indnatts AS indnkeyatts, true AS indisunique, false AS indnullsnotdistinct, true AS indisprimary,
	false AS indisexclusion, true AS indimmediate, false AS indisclustered, true AS indisvalid, false AS indcheckxmin, true AS indisready, true AS indislive, false AS indisreplident,
	keys::SMALLINT[] AS indkey, [0::BIGINT FOR k IN keys] AS indcollation, indcollation AS indclass, indcollation::SMALLINT[] AS indoption, NULL::VARCHAR AS indexprs, NULL::VARCHAR AS indpred
	FROM tarn_rules WHERE kind = 'p';

CREATE VIEW pg_indexes AS SELECT schema AS schemaname, table_name AS tablename, name AS indexname, NULL::VARCHAR AS tablespace, pg_get_indexdef(oid) AS indexdef FROM tarn_rules WHERE kind = 'p';

CREATE VIEW pg_description AS SELECT oid AS objoid, 1259::BIGINT AS classoid, 0 AS objsubid, comment AS description FROM tarn_tables WHERE comment <> ''
	UNION ALL SELECT relid, 1259, num::INTEGER, comment FROM tarn_columns WHERE comment <> ''
	UNION ALL SELECT 2200, 2615, 0, 'standard public schema';

-- pg_dump orders the refreshes of materialized views by the dependencies of their rules. Other clients see no rules, because dbt would
-- conclude that a view stays with a table that it has swapped out, and is dropped with that table.
CREATE VIEW pg_rewrite AS SELECT oid, '_RETURN' AS rulename, oid AS ev_class, '1' AS ev_type, 'O' AS ev_enabled, true AS is_instead FROM tarn_tables
	WHERE kind IN ('v', 'm') AND tarn_setting('application_name') = 'pg_dump';

CREATE VIEW pg_depend AS SELECT classid::BIGINT AS classid, objid, 0 AS objsubid, 1259::BIGINT AS refclassid, refobjid, 0 AS refobjsubid, 'n' AS deptype
	FROM (SELECT 1259 AS classid, * FROM tarn_dependencies UNION ALL SELECT 2618, * FROM tarn_dependencies WHERE objid IN (SELECT oid FROM pg_rewrite));

CREATE VIEW pg_tables AS SELECT schema AS schemaname, name AS tablename, pg_get_userbyid(owner) AS tableowner, NULL::VARCHAR AS tablespace, oid IN (SELECT indrelid FROM pg_index) AS hasindexes, false AS hasrules, false AS hastriggers, secured AS rowsecurity
	FROM tarn_tables WHERE kind = 'r';

CREATE VIEW pg_views AS SELECT schema AS schemaname, name AS viewname, pg_get_userbyid(owner) AS viewowner, query AS definition FROM tarn_tables WHERE kind = 'v';

CREATE VIEW pg_matviews AS SELECT schema AS schemaname, name AS matviewname, pg_get_userbyid(owner) AS matviewowner, NULL::VARCHAR AS tablespace, false AS hasindexes,
	populated AS ispopulated, query AS definition FROM tarn_tables WHERE kind = 'm';

CREATE VIEW pg_stat_user_tables AS SELECT oid AS relid, schema AS schemaname, name AS relname, 0::BIGINT AS seq_scan, 0::BIGINT AS idx_scan, rows AS n_live_tup, 0::BIGINT AS n_dead_tup FROM tarn_tables
	WHERE kind = 'r';

CREATE VIEW pg_am AS SELECT oid::BIGINT AS oid, amname, 0::BIGINT AS amhandler, amtype FROM (VALUES (2, 'heap', 't'), (403, 'btree', 'i')) AS t(oid, amname, amtype);

-- The session

CREATE VIEW pg_database AS SELECT 1::BIGINT AS oid, $database AS datname, 10::BIGINT AS datdba, 6 AS encoding, 'c' AS datlocprovider, 'C' AS datcollate, 'C' AS datctype, NULL::VARCHAR AS daticulocale,
	false AS datistemplate, true AS datallowconn, -1 AS datconnlimit, 1663::BIGINT AS dattablespace, NULL::VARCHAR[] AS datacl;

CREATE VIEW pg_settings AS SELECT name, setting, NULL::VARCHAR AS unit, '' AS category, '' AS short_desc, NULL::VARCHAR AS extra_desc, 'user' AS context, 'string' AS vartype, 'default' AS source,
	NULL::VARCHAR AS min_val, NULL::VARCHAR AS max_val, NULL::VARCHAR[] AS enumvals, setting AS boot_val, setting AS reset_val, false AS pending_restart
	FROM tarn_settings;

CREATE VIEW pg_tablespace AS SELECT 1663::BIGINT AS oid, 'pg_default' AS spcname, 10::BIGINT AS spcowner, NULL::VARCHAR[] AS spcacl, NULL::VARCHAR[] AS spcoptions;

CREATE VIEW pg_language AS SELECT 12::BIGINT AS oid, 'internal' AS lanname, 10::BIGINT AS lanowner, false AS lanispl, false AS lanpltrusted, 0::BIGINT AS lanplcallfoid, 0::BIGINT AS laninline, 0::BIGINT AS lanvalidator,
	NULL::VARCHAR[] AS lanacl;

CREATE MACRO version() AS 'PostgreSQL ' || (SELECT setting FROM tarn_settings WHERE name = 'server_version');
CREATE MACRO current_database() AS $database;
CREATE MACRO current_schema() AS $path[1];
CREATE MACRO current_schemas(_implicit) AS CASE WHEN _implicit THEN ['pg_catalog'] || $path ELSE $path END;
CREATE MACRO current_setting(_name) AS tarn_setting(_name);
CREATE MACRO tarn_setting(_name) AS (SELECT setting FROM tarn_settings WHERE name = lower(_name)), (_name, _missing) AS (SELECT setting FROM tarn_settings WHERE name = lower(_name));
CREATE MACRO set_config(_name, _value, _local) AS _value;
CREATE MACRO pg_backend_pid() AS $pid::INTEGER;
CREATE MACRO pg_cancel_backend(_pid) AS {'pg_cancel_backend': _pid::BIGINT};
CREATE MACRO pg_terminate_backend(_pid) AS {'pg_terminate_backend': _pid::BIGINT};
CREATE MACRO pg_blocking_pids(_pid) AS []::INTEGER[];
CREATE VIEW pg_stat_activity AS SELECT (SELECT min(oid) FROM pg_database) AS datid, "database" AS datname, pid::INTEGER AS pid, NULL::BIGINT AS usesysid, name AS usename,
	application AS application_name, nullif(host, '') AS client_addr, NULL::VARCHAR AS client_hostname, nullif(port, 0)::INTEGER AS client_port,
	to_timestamp(started / 1e6) AS backend_start, to_timestamp(nullif(transaction_started, 0) / 1e6) AS xact_start, to_timestamp(nullif(query_started, 0) / 1e6) AS query_start,
	to_timestamp(state_changed / 1e6) AS state_change, NULL::VARCHAR AS wait_event_type, NULL::VARCHAR AS wait_event, state, query, 'client backend' AS backend_type
	FROM tarn_sessions;
CREATE MACRO pg_is_in_recovery() AS tarn_setting('in_hot_standby') = 'on';
CREATE MACRO pg_postmaster_start_time() AS now();
CREATE MACRO pg_conf_load_time() AS now();
CREATE MACRO inet_server_addr() AS NULL::VARCHAR;
CREATE MACRO inet_server_port() AS NULL::INTEGER;
CREATE MACRO inet_client_addr() AS NULL::VARCHAR;
CREATE MACRO pg_advisory_unlock_all() AS '';
CREATE MACRO txid_current() AS 1::BIGINT;

-- Names. One with a schema is shop.orders, "shop"."orders" or "shop.orders".

CREATE MACRO tarn_plain(_name) AS replace(regexp_replace(regexp_replace(_name::VARCHAR, '"\s*\.\s*"', '"."'), '^"?(public|pg_catalog)"?\.', ''), '"', '');
CREATE MACRO tarn_to_regclass(_name) AS coalesce(try_cast(_name::VARCHAR AS BIGINT), $catalogs[tarn_plain(_name)],
	(SELECT first(oid ORDER BY list_position($path, schema) NULLS LAST) FROM tarn_relations WHERE tarn_shown(schema, name) = tarn_plain(_name) OR name = replace(_name::VARCHAR, '"', '') AND list_contains($path, schema)));
CREATE MACRO tarn_from_regclass(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, tarn_shown(schema, name) AS _shown FROM tarn_relations) WHERE _number = _oid), _oid::VARCHAR);
CREATE MACRO tarn_shown(_schema, _name) AS CASE _schema WHEN 'public' THEN _name ELSE _schema || '.' || _name END;
CREATE MACRO to_regclass(_name) AS tarn_to_regclass(_name);
CREATE MACRO tarn_to_regtype(_name) AS coalesce(try_cast(_name AS BIGINT), (SELECT min(oid) FROM tarn_all_types WHERE tarn_plain(_name) IN (typname, long)))::BIGINT;
CREATE MACRO tarn_from_regtype(_oid) AS coalesce((SELECT _long FROM (SELECT oid AS _number, long AS _long FROM tarn_all_types) WHERE _number = _oid), _oid::VARCHAR);
CREATE MACRO to_regtype(_name) AS tarn_to_regtype(_name);
CREATE MACRO tarn_to_regproc(_name) AS coalesce(try_cast(_name AS BIGINT), (SELECT oid FROM pg_proc WHERE proname = tarn_plain(_name)), 0);
CREATE MACRO tarn_from_regproc(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, proname AS _shown FROM pg_proc) WHERE _number = _oid), '-');
CREATE MACRO tarn_to_regnamespace(_name) AS coalesce(try_cast(_name AS BIGINT), (SELECT oid FROM pg_namespace WHERE nspname = tarn_plain(_name)));
CREATE MACRO tarn_from_regnamespace(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, nspname AS _shown FROM pg_namespace) WHERE _number = _oid), _oid::VARCHAR);
CREATE MACRO tarn_to_regrole(_name) AS coalesce(try_cast(_name AS BIGINT), tarn_role(tarn_plain(_name)));
CREATE MACRO tarn_from_regrole(_oid) AS pg_get_userbyid(_oid);
CREATE MACRO pg_get_userbyid(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, name AS _shown FROM tarn_roles) WHERE _number = _oid), 'unknown (OID=' || _oid || ')');
CREATE MACRO pg_encoding_to_char(_encoding) AS 'UTF8';
CREATE MACRO pg_char_to_encoding(_name) AS 6;
CREATE MACRO parse_ident(_name) AS string_split(replace(_name, '"', ''), '.');
CREATE MACRO pg_get_keywords() AS TABLE SELECT keyword_name AS word, CASE keyword_category WHEN 'reserved' THEN 'R' ELSE 'U' END AS catcode FROM duckdb_keywords();
CREATE MACRO quote_literal(_text) AS '''' || replace(_text::VARCHAR, '''', '''''') || '''';
CREATE MACRO pg_my_temp_schema() AS 0::BIGINT;
CREATE MACRO acldefault(_kind, _owner) AS (SELECT CASE _kind WHEN 'n' THEN [_shown || '=UC/' || _shown] WHEN 'r' THEN [_shown || '=arwdD/' || _shown] ELSE [] END
	FROM (SELECT oid AS _number, quoted AS _shown FROM tarn_roles) WHERE _number = _owner);
CREATE MACRO pg_options_to_table(_options) AS TABLE SELECT NULL::VARCHAR AS option_name, NULL::VARCHAR AS option_value WHERE false;
CREATE MACRO quote_ident(_name) AS CASE WHEN regexp_full_match(_name, '[a-z_][a-z0-9_$]*') THEN _name ELSE '"' || replace(_name, '"', '""') || '"' END;

-- Roles and privileges, as far as SHOW ROLES, SHOW GRANTS and SHOW POLICIES reveal them to the caller. The OID 0 is PUBLIC.

CREATE VIEW pg_roles AS SELECT name AS rolname, if(listed OR super, super, NULL) AS rolsuper, true AS rolinherit, rolsuper AS rolcreaterole, false AS rolcreatedb,
	if(listed, login, NULL) AS rolcanlogin, false AS rolreplication, -1 AS rolconnlimit, '********' AS rolpassword, NULL::TIMESTAMPTZ AS rolvaliduntil, rolsuper AS rolbypassrls,
	NULL::VARCHAR[] AS rolconfig, oid FROM tarn_roles WHERE oid <> 0;

CREATE VIEW pg_authid AS FROM pg_roles;

CREATE VIEW pg_user AS SELECT rolname AS usename, oid AS usesysid, false AS usecreatedb, rolsuper AS usesuper, false AS userepl, rolbypassrls AS usebypassrls, rolpassword AS passwd,
	rolvaliduntil AS valuntil, rolconfig AS useconfig FROM pg_roles WHERE rolcanlogin;

CREATE VIEW pg_auth_members AS SELECT roleid, member, 10::BIGINT AS grantor, false AS admin_option FROM tarn_members WHERE direct;

CREATE VIEW tarn_table_policies AS SELECT p.oid, relid, t.schema, t.name AS table_name, p.name, command, permissive, list(roleid ORDER BY r.name) AS roleids, list(r.name ORDER BY r.name) AS roles,
	'(' || nullif(using_condition, '') || ')' AS qual, '(' || nullif(check_condition, '') || ')' AS with_check
	FROM tarn_policies p JOIN tarn_tables t ON t.oid = relid JOIN tarn_roles r ON r.oid = roleid GROUP BY ALL;

CREATE VIEW pg_policy AS SELECT oid, name AS polname, relid AS polrelid, CASE command WHEN 'SELECT' THEN 'r' WHEN 'INSERT' THEN 'a' WHEN 'UPDATE' THEN 'w' WHEN 'DELETE' THEN 'd' ELSE '*' END AS polcmd,
	permissive AS polpermissive, if(0 IN roleids, [0::BIGINT], roleids) AS polroles, qual AS polqual, with_check AS polwithcheck FROM tarn_table_policies;

CREATE VIEW pg_policies AS SELECT schema AS schemaname, table_name AS tablename, name AS policyname, if(permissive, 'PERMISSIVE', 'RESTRICTIVE') AS permissive,
	if(0 IN roleids, ['public'], roles) AS roles, command AS cmd, qual, with_check FROM tarn_table_policies;

CREATE VIEW information_schema_table_privileges AS SELECT DISTINCT pg_get_userbyid(t.owner) AS grantor, if(r.oid = 0, 'PUBLIC', r.name) AS grantee, $database AS table_catalog, schema AS table_schema,
	t.name AS table_name, privilege AS privilege_type, if(r.oid = t.owner, 'YES', 'NO') AS is_grantable, if(privilege = 'SELECT', 'YES', 'NO') AS with_hierarchy
	FROM tarn_grants g JOIN tarn_tables t ON t.oid = objid JOIN tarn_roles r ON r.oid = g.grantee WHERE num = 0 AND NOT implied;

CREATE VIEW information_schema_role_table_grants AS FROM information_schema_table_privileges WHERE grantee <> 'PUBLIC' OR pg_has_role(grantor, 'USAGE');

CREATE MACRO tarn_acl(_items) AS string_split(nullif(_items, ''), chr(10));

-- The OID of a role whose privileges the caller may see. Its argument is a name or an OID.
CREATE MACRO tarn_subject(_role) AS coalesce((SELECT _number FROM (SELECT oid AS _number, name AS _shown FROM tarn_roles WHERE listed) WHERE _role::VARCHAR IN (_shown, _number::VARCHAR)),
	error('role "' || _role || '" does not exist, or ' || $user || ' is not a member of it; see SHOW ROLES'));
CREATE MACRO tarn_role(_role) AS (SELECT first(_number ORDER BY _listed DESC) FROM (SELECT oid AS _number, name AS _shown, listed AS _listed FROM tarn_roles) WHERE _role::VARCHAR IN (_shown, _number::VARCHAR));
CREATE MACRO tarn_privileges(_names, _known) AS list_transform(string_split(upper(_names), ','),
	lambda _name: CASE WHEN list_contains(_known, trim(_name)) THEN trim(_name) ELSE error('the privilege ' || trim(_name) || ' is not supported here; use ' || array_to_string(_known, ', ')) END);

-- _held is a role's OID, and after a space an object's OID. For a column, its number or * follows after a dot.
CREATE VIEW tarn_held AS SELECT member || ' ' || objid || unnest(if(num = 0, [''], ['.' || num, '.*'])) AS _held, privilege AS _granted
	FROM tarn_grants JOIN tarn_members ON roleid = grantee
	UNION ALL SELECT oid || unnest([' 11', ' 13000']), 'USAGE' FROM tarn_roles;
CREATE MACRO tarn_holds(_user, _object, _asked) AS CASE WHEN len(_asked) > 0
	THEN tarn_subject(_user) || ' ' || _object IN (SELECT _held FROM tarn_held WHERE list_contains(_asked, _granted)) END;
CREATE MACRO tarn_table(_table) AS (SELECT first(_oid ORDER BY list_position($path, _in) NULLS LAST) FROM (SELECT oid AS _oid, schema AS _in, name AS _bare FROM tarn_objects WHERE kind <> 'n')
	WHERE tarn_plain(_table) IN (_oid::VARCHAR, tarn_shown(_in, _bare)) OR _bare = replace(_table::VARCHAR, '"', '') AND list_contains($path, _in));

CREATE MACRO tarn_on_table(_user, _table, _privilege) AS tarn_holds(_user, tarn_table(_table),
	tarn_privileges(_privilege, ['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'REFERENCES', 'TRIGGER']));
CREATE MACRO tarn_on_column(_user, _table, _number, _privilege) AS CASE WHEN _number IS NOT NULL THEN tarn_on_table(_user, _table, _privilege)
	OR tarn_holds(_user, tarn_table(_table) || '.' || _number, tarn_privileges(_privilege, ['SELECT', 'INSERT', 'UPDATE', 'REFERENCES'])) END;
CREATE MACRO tarn_column(_table, _column) AS (SELECT _num FROM (SELECT relid AS _relid, num AS _num, name AS _shown FROM tarn_columns)
	WHERE _relid = tarn_table(_table) AND _column::VARCHAR IN (_shown, _num::VARCHAR));
CREATE MACRO tarn_on_schema(_user, _schema, _privilege) AS tarn_holds(_user, (SELECT _oid FROM (SELECT oid AS _oid, name AS _shown FROM tarn_schemas) WHERE _schema::VARCHAR IN (_shown, _oid::VARCHAR)),
	tarn_privileges(_privilege, ['USAGE', 'CREATE']));
CREATE MACRO tarn_on_role(_user, _role, _privilege) AS CASE WHEN len(tarn_privileges(_privilege, ['MEMBER', 'USAGE'])) > 0 AND _role IS NOT NULL
	THEN tarn_subject(_user) || ' ' || coalesce(tarn_role(_role), -1) IN (SELECT member || ' ' || roleid FROM tarn_members) END;
CREATE MACRO tarn_on_database(_user, _privilege) AS tarn_on_role(_user, 'writer', 'MEMBER') OR 'CONNECT' IN tarn_privileges(_privilege, ['CONNECT', 'CREATE', 'TEMPORARY', 'TEMP']);

CREATE MACRO has_table_privilege(_table, _privilege) AS tarn_on_table($user, _table, _privilege), (_user, _table, _privilege) AS tarn_on_table(_user, _table, _privilege);
CREATE MACRO has_column_privilege(_table, _column, _privilege) AS tarn_on_column($user, _table, tarn_column(_table, _column), _privilege),
	(_user, _table, _column, _privilege) AS tarn_on_column(_user, _table, tarn_column(_table, _column), _privilege);
CREATE MACRO has_any_column_privilege(_table, _privilege) AS tarn_on_column($user, _table, '*', _privilege), (_user, _table, _privilege) AS tarn_on_column(_user, _table, '*', _privilege);
CREATE MACRO has_schema_privilege(_schema, _privilege) AS tarn_on_schema($user, _schema, _privilege), (_user, _schema, _privilege) AS tarn_on_schema(_user, _schema, _privilege);
CREATE MACRO has_database_privilege(_database, _privilege) AS tarn_on_database($user, _privilege), (_user, _database, _privilege) AS tarn_on_database(_user, _privilege);
CREATE MACRO pg_has_role(_role, _privilege) AS tarn_on_role($user, _role, _privilege), (_user, _role, _privilege) AS tarn_on_role(_user, _role, _privilege);
CREATE MACRO has_function_privilege(_function, _privilege) AS true, (_user, _function, _privilege) AS true;
CREATE MACRO has_sequence_privilege(_sequence, _privilege) AS false, (_user, _sequence, _privilege) AS false;
CREATE MACRO has_tablespace_privilege(_space, _privilege) AS false, (_user, _space, _privilege) AS false;

CREATE MACRO pg_table_is_visible(_oid) AS coalesce((SELECT _visible FROM (SELECT oid AS _number, list_contains($path, schema) AS _visible FROM tarn_relations) WHERE _number = _oid), true);
CREATE MACRO pg_type_is_visible(_oid) AS true;
CREATE MACRO pg_function_is_visible(_oid) AS true;
CREATE MACRO pg_operator_is_visible(_oid) AS true;
CREATE MACRO pg_collation_is_visible(_oid) AS true;
CREATE MACRO pg_relation_is_publishable(_oid) AS false;

-- Descriptions and definitions of objects

CREATE MACRO col_description(_oid, _column) AS (SELECT _text FROM (SELECT objoid AS _number, objsubid AS _part, description AS _text FROM pg_description)
	WHERE _number = _oid AND _part = _column);
CREATE MACRO obj_description(_oid) AS col_description(_oid, 0), (_oid, _catalog) AS col_description(_oid, 0);
CREATE MACRO shobj_description(_oid, _catalog) AS NULL::VARCHAR;
CREATE MACRO pg_get_expr(_node, _oid) AS _node::VARCHAR, (_node, _oid, _pretty) AS _node::VARCHAR;

CREATE VIEW tarn_definitions AS SELECT oid AS _number, condition AS _condition, kind = 'p' AS _is_key,
	'CREATE UNIQUE INDEX ' || quote_ident(name) || ' ON ' || quote_ident(schema) || '.' || quote_ident(table_name) || ' USING btree (' || condition || ')' AS _index FROM tarn_rules;
CREATE MACRO tarn_constraintdef(_oid, _pretty) AS (SELECT CASE WHEN _is_key THEN 'PRIMARY KEY (' || _condition || ')' WHEN _pretty THEN 'CHECK (' || _condition || ')'
	ELSE 'CHECK ((' || _condition || '))' END FROM tarn_definitions WHERE _number = _oid);
CREATE MACRO pg_get_constraintdef(_oid) AS tarn_constraintdef(_oid, false), (_oid, _pretty) AS tarn_constraintdef(_oid, _pretty);
CREATE MACRO tarn_indexdef(_oid, _column) AS (SELECT if(_column = 0, _index, regexp_extract_all(_condition, '(?:"[^"]*")+|[^ ,]+')[_column]) FROM tarn_definitions WHERE _number = _oid AND _is_key);
CREATE MACRO pg_get_indexdef(_oid) AS tarn_indexdef(_oid, 0), (_oid, _column, _pretty) AS tarn_indexdef(_oid, _column);
CREATE MACRO pg_get_viewdef(_oid) AS tarn_viewdef(_oid), (_oid, _pretty) AS tarn_viewdef(_oid);
CREATE MACRO tarn_viewdef(_view) AS (SELECT _query FROM (SELECT oid AS _number, nullif(query, '') AS _query FROM tarn_tables) WHERE _number = tarn_to_regclass(_view::VARCHAR));
CREATE MACRO pg_get_ruledef(_oid) AS NULL::VARCHAR, (_oid, _pretty) AS NULL::VARCHAR;
CREATE MACRO pg_get_triggerdef(_oid) AS NULL::VARCHAR, (_oid, _pretty) AS NULL::VARCHAR;
CREATE MACRO pg_get_partkeydef(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_get_function_result(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_get_function_arguments(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_get_function_identity_arguments(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_get_functiondef(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_get_serial_sequence(_table, _column) AS NULL::VARCHAR;
CREATE MACRO pg_get_statisticsobjdef_columns(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_tablespace_location(_oid) AS '';

CREATE MACRO pg_table_size(_table) AS (SELECT _bytes FROM (SELECT oid AS _number, bytes AS _bytes FROM tarn_tables) WHERE _number = tarn_to_regclass(_table::VARCHAR));
CREATE MACRO pg_relation_size(_table) AS pg_table_size(_table), (_table, _fork) AS pg_table_size(_table);
CREATE MACRO pg_total_relation_size(_table) AS pg_table_size(_table);
CREATE MACRO pg_indexes_size(_table) AS 0::BIGINT;
CREATE MACRO pg_stat_get_numscans(_table) AS 0::BIGINT;
CREATE MACRO pg_database_size(_database) AS (SELECT sum(bytes) FROM tarn_tables)::BIGINT;
CREATE MACRO pg_size_pretty(_bytes) AS CASE WHEN _bytes < 10240 THEN _bytes || ' bytes' WHEN _bytes < 10485760 THEN (_bytes // 1024) || ' kB'
	WHEN _bytes < 10737418240 THEN (_bytes // 1048576) || ' MB' ELSE (_bytes // 1073741824) || ' GB' END;

-- Functions on arrays. generate_series and others are DuckDB's.

CREATE MACRO array_upper(_array, _dimension) AS nullif(len(_array), 0);
CREATE MACRO array_lower(_array, _dimension) AS CASE WHEN len(_array) > 0 THEN 1 END;
CREATE MACRO array_remove(_array, _value) AS list_filter(_array, lambda x: x IS DISTINCT FROM _value);
CREATE MACRO _pg_expandarray(_array) AS unnest([{'x': _array[i], 'n': i} FOR i IN range(1, coalesce(len(_array), 0) + 1)]);

-- The information schema. The names have a _ where a statement has a dot.

CREATE VIEW information_schema_schemata AS SELECT $database AS catalog_name, nspname AS schema_name, pg_get_userbyid(nspowner) AS schema_owner, NULL::VARCHAR AS default_character_set_name FROM pg_namespace;

CREATE VIEW information_schema_tables AS SELECT $database AS table_catalog, schema AS table_schema, name AS table_name, CASE kind WHEN 'v' THEN 'VIEW' ELSE 'BASE TABLE' END AS table_type, NULL::VARCHAR AS self_referencing_column_name,
	'NO' AS is_insertable_into, 'NO' AS is_typed FROM tarn_tables;

CREATE VIEW information_schema_views AS SELECT $database AS table_catalog, schema AS table_schema, name AS table_name, query AS view_definition, 'NONE' AS check_option, 'NO' AS is_updatable
	FROM tarn_tables WHERE kind = 'v';

CREATE VIEW information_schema_table_constraints AS SELECT $database AS constraint_catalog, schema AS constraint_schema, name AS constraint_name, $database AS table_catalog, schema AS table_schema,
	table_name, if(kind = 'p', 'PRIMARY KEY', 'CHECK') AS constraint_type, 'NO' AS is_deferrable, 'NO' AS initially_deferred, 'YES' AS enforced FROM tarn_rules;

CREATE VIEW information_schema_key_column_usage AS SELECT $database AS constraint_catalog, schema AS constraint_schema, name AS constraint_name, $database AS table_catalog, schema AS table_schema,
	table_name, column_name, position AS ordinal_position, NULL::INTEGER AS position_in_unique_constraint FROM tarn_keys WHERE kind = 'p' ORDER BY relid, position;

CREATE VIEW information_schema_constraint_column_usage AS SELECT $database AS table_catalog, schema AS table_schema, table_name, column_name, $database AS constraint_catalog,
	schema AS constraint_schema, name AS constraint_name FROM tarn_keys;

CREATE VIEW information_schema_check_constraints AS SELECT $database AS constraint_catalog, schema AS constraint_schema, name AS constraint_name, '((' || condition || '))' AS check_clause
	FROM tarn_rules WHERE kind = 'c';

CREATE VIEW information_schema_columns AS SELECT $database AS table_catalog, schema AS table_schema, tarn_tables.name AS table_name, tarn_columns.name AS column_name, num::INTEGER AS ordinal_position,
	nullif(initial, '') AS column_default, CASE WHEN required THEN 'NO' ELSE 'YES' END AS is_nullable, CASE WHEN t.typelem > 0 THEN 'ARRAY' ELSE t.long END AS data_type, NULL::INTEGER AS character_maximum_length,
	CASE type WHEN 1700 THEN (modifier - 4) >> 16 WHEN 21 THEN 16 WHEN 23 THEN 32 WHEN 20 THEN 64 WHEN 700 THEN 24 WHEN 701 THEN 53 END AS numeric_precision,
	CASE type WHEN 1700 THEN (modifier - 4) & 65535 WHEN 21 THEN 0 WHEN 23 THEN 0 WHEN 20 THEN 0 END AS numeric_scale, CASE WHEN type IN (1083, 1114, 1184) THEN 6 END AS datetime_precision,
	$database AS udt_catalog, 'pg_catalog' AS udt_schema, t.typname AS udt_name, NULL::VARCHAR AS collation_name, NULL::VARCHAR AS domain_name, 'NO' AS is_identity, 'NEVER' AS is_generated,
	NULL::VARCHAR AS generation_expression, 'YES' AS is_updatable
	FROM tarn_columns JOIN tarn_tables ON tarn_tables.oid = relid LEFT JOIN tarn_all_types t ON t.oid = type
	ORDER BY relid, num; -- for clients that do not sort
