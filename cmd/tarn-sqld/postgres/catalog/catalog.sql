-- The system catalogs of PostgreSQL 15, as far as clients ask for them. Each statement that names one of these
-- views or functions gets it in its connection. relations.txt has their columns: those that a view omits are null, and
-- a relation without a view is empty.
--
-- Package catalog adds tarn_objects (oid, kind, schema, name, rows, bytes, query, comment, owner, acl, secured, populated, option, columns), tarn_columns (relid,
-- num, name, type, modifier, required, initial, comment, acl), tarn_constraints (see constraint.go), tarn_indexes (see index.go),
-- tarn_dependencies (objid, refobjid), tarn_settings (name, setting), tarn_sessions (see session.go), and tarn_roles, tarn_members,
-- tarn_grants and tarn_policies (see rights.go). $pid is a number,
-- $user, $database and the schema $temporary are texts, $path lists the schemas of $explicit_path after the temporary one,
-- and tarn_catalogs (oid, name) has the system relations.

-- Types. type.go has tarn_all_types.

CREATE MACRO tarn_storage(_type, _length) AS CASE WHEN _type = 1700 THEN 'm' WHEN _length > 0 THEN 'p' ELSE 'x' END;

-- The input and output functions, by whose names ADBC recognizes types.
CREATE VIEW tarn_functions AS FROM (VALUES (750, 'array_in'), (751, 'array_out'), (2400, 'array_recv'), (2401, 'array_send')) AS t(oid, proname)
	UNION ALL SELECT base + oid, typname || if(typcategory IN ('D', 'T') OR typname IN ('json', 'jsonb', 'numeric', 'uuid'), '_', '') || suffix
	FROM tarn_all_types, (VALUES (5000, 'recv'), (9000, 'send')) AS t(base, suffix) WHERE typelem = 0;

-- The result of asyncpg's type introspection. It needs bytes for the "char" columns, and arrays of a built-in type.
CREATE MACRO tarn_typeinfo(_oids) AS TABLE SELECT oid::BIGINT AS oid, 'pg_catalog' AS ns, typname AS name, 'b'::BLOB AS kind, NULL::BIGINT AS basetype, typelem::BIGINT AS elemtype,
	if(typelem > 0, ','::BLOB, NULL) AS elemdelim, NULL::BIGINT AS range_subtype, NULL::VARCHAR[] AS attrtypoids, NULL::VARCHAR[] AS attrnames, (typelem = 0)::INTEGER AS depth,
	NULL::VARCHAR AS basetype_name, if(typelem > 0, long[:-3], '-') AS elemtype_name, NULL::VARCHAR AS range_subtype_name
	FROM tarn_all_types WHERE list_has_any(_oids, [oid, typarray]) ORDER BY depth DESC;

CREATE VIEW pg_type AS SELECT oid, typname, 11::BIGINT AS typnamespace, 10::BIGINT AS typowner, typlen::SMALLINT AS typlen, typlen BETWEEN 1 AND 8 AS typbyval,
	CASE typcategory WHEN 'X' THEN 'p' ELSE 'b' END AS typtype, typcategory, oid IN (16, 25, 26, 701, 1184, 1186) AS typispreferred, true AS typisdefined, ',' AS typdelim,
	0::BIGINT AS typrelid, 0::BIGINT AS typsubscript, typelem, typarray,
	CASE WHEN typelem > 0 THEN 750 ELSE 0 END::BIGINT AS typinput, CASE WHEN typelem > 0 THEN 751 ELSE 0 END::BIGINT AS typoutput,
	CASE WHEN typelem > 0 THEN 2400 ELSE 5000 + oid END AS typreceive, CASE WHEN typelem > 0 THEN 2401 ELSE 9000 + oid END AS typsend,
	0::BIGINT AS typmodin, 0::BIGINT AS typmodout, 0::BIGINT AS typanalyze, 'i' AS typalign, tarn_storage(oid, typlen) AS typstorage,
	false AS typnotnull, 0::BIGINT AS typbasetype, -1 AS typtypmod, 0 AS typndims, 0::BIGINT AS typcollation, NULL::VARCHAR AS typdefaultbin, NULL::VARCHAR AS typdefault, NULL::VARCHAR AS typacl
	FROM tarn_all_types;

-- A subquery in a function has names that no argument has: in format_type(oid, -1), oid is that of the caller.
CREATE MACRO format_type(_type, _modifier) AS (SELECT CASE WHEN _number = 1700 AND _modifier >= 4 THEN _long || '(' || ((_modifier - 4) >> 16) || ',' || ((_modifier - 4) & 65535) || ')'
	WHEN _number IN (1042, 1043) AND _modifier >= 4 THEN _long || '(' || (_modifier - 4) || ')'
	WHEN _number IN (1014, 1015) AND _modifier >= 4 THEN _long[:-3] || '(' || (_modifier - 4) || ')[]'
	WHEN _number IN (1042, 1014) AND _modifier < 0 THEN replace(_long, 'character', 'bpchar') ELSE _long END
	FROM (SELECT oid AS _number, long AS _long FROM tarn_all_types) WHERE _number = _type);

CREATE VIEW pg_proc AS SELECT oid::BIGINT AS oid, proname, 11::BIGINT AS pronamespace, 10::BIGINT AS proowner, 12::BIGINT AS prolang, 'f' AS prokind, false AS proretset, 2277::BIGINT AS prorettype,
	1::SMALLINT AS pronargs, [26::BIGINT] AS proargtypes, NULL::VARCHAR AS proargdefaults, NULL::VARCHAR[] AS proargnames, NULL::VARCHAR[] AS proargmodes, NULL::BIGINT[] AS proallargtypes, proname AS prosrc, NULL::VARCHAR[] AS proacl,
	'i' AS provolatile, false AS prosecdef, true AS proisstrict, 's' AS proparallel
	FROM tarn_functions;

-- Schemas, tables and views

CREATE VIEW tarn_schemas AS SELECT oid::BIGINT AS oid, name, 10::BIGINT AS owner, '' AS acl FROM (VALUES (11, 'pg_catalog'), (13000, 'information_schema')) AS t(oid, name)
	UNION ALL SELECT oid, name, owner, acl FROM tarn_objects WHERE kind = 'n';

CREATE VIEW tarn_tables AS SELECT o.oid, o.kind, o.schema, s.oid AS namespace, o.name, o.rows, o.bytes, o.query, o.comment, o.columns, o.owner, o.acl, o.secured, o.populated, o.option
	FROM tarn_objects o JOIN tarn_schemas s ON s.name = o.schema WHERE o.kind <> 'n';

CREATE VIEW pg_namespace AS SELECT oid, name AS nspname, owner AS nspowner, tarn_acl(acl) AS nspacl FROM tarn_schemas;

CREATE VIEW tarn_rules AS SELECT c.* REPLACE (c.keys::BIGINT[] AS keys, c.refkeys::BIGINT[] AS refkeys), t.schema, t.namespace, t.name AS table_name
	FROM tarn_constraints c JOIN tarn_tables t ON t.oid = c.relid;

CREATE VIEW tarn_table_indexes AS SELECT i.* REPLACE (i.keys::BIGINT[] AS keys), t.schema, t.namespace, t.name AS table_name, t.owner
	FROM tarn_indexes i JOIN tarn_tables t ON t.oid = i.relid;

CREATE VIEW tarn_index_keys AS SELECT i.oid, c.name AS column_name, list_position(i.keys::BIGINT[], c.num) AS position, c.type, c.modifier
	FROM tarn_indexes i JOIN tarn_columns c ON c.relid = i.relid AND list_contains(i.keys::BIGINT[], c.num);

CREATE VIEW tarn_relations AS SELECT oid, kind, schema, namespace, name, rows, bytes, columns, owner, acl, secured, populated, option FROM tarn_tables
	UNION ALL SELECT oid, 'i', schema, namespace, name, 0, 0, len(keys), owner, '', false, true, '' FROM tarn_table_indexes;

-- Tables have no pages. DuckDB's extension would divide a scan of pages into ranges of ctid.
-- psql and pg_dump look for foreign keys only if relhastriggers is set.
CREATE VIEW pg_class AS SELECT oid, name AS relname, namespace AS relnamespace, 0::BIGINT AS reltype, 0::BIGINT AS reloftype, owner AS relowner, CASE kind WHEN 'r' THEN 2 WHEN 'i' THEN if(oid IN (SELECT oid FROM tarn_indexes WHERE is_hash), 405, 403) ELSE 0 END::BIGINT AS relam,
	oid AS relfilenode, 0::BIGINT AS reltablespace, 0 AS relpages, rows::FLOAT AS reltuples, 0 AS relallvisible, 0::BIGINT AS reltoastrelid, oid IN (SELECT relid FROM tarn_indexes) AS relhasindex,
	false AS relisshared, CASE schema WHEN $temporary THEN 't' ELSE 'p' END AS relpersistence, kind AS relkind, columns::SMALLINT AS relnatts, coalesce(checks, 0)::SMALLINT AS relchecks,
	false AS relhasrules, oid IN (SELECT unnest([relid, refid]) FROM tarn_constraints WHERE kind = 'f') AS relhastriggers, false AS relhassubclass, secured AS relrowsecurity, false AS relforcerowsecurity, populated AS relispopulated, 'd' AS relreplident,
	false AS relispartition, 0::BIGINT AS relrewrite, 0::BIGINT AS relfrozenxid, 0::BIGINT AS relminmxid,
	tarn_acl(acl) AS relacl, CASE WHEN option <> '' THEN [option] END AS reloptions, NULL::VARCHAR AS relpartbound
	FROM tarn_relations LEFT JOIN (SELECT relid, count_if(kind = 'c') AS checks FROM tarn_constraints GROUP BY relid) ON relid = oid;

CREATE VIEW pg_attribute AS SELECT relid AS attrelid, name AS attname, type AS atttypid, -1 AS attstattarget, t.typlen::SMALLINT AS attlen, num::SMALLINT AS attnum, 0 AS attndims, -1 AS attcacheoff,
	modifier AS atttypmod, t.typlen BETWEEN 1 AND 8 AS attbyval, 'i' AS attalign, tarn_storage(type, t.typlen) AS attstorage, '' AS attcompression, required AS attnotnull, initial <> '' AS atthasdef, false AS atthasmissing,
	identity AS attidentity, '' AS attgenerated, false AS attisdropped, true AS attislocal, 0 AS attinhcount, 0::BIGINT AS attcollation, tarn_acl(acl) AS attacl, NULL::VARCHAR[] AS attoptions,
	NULL::VARCHAR[] AS attfdwoptions, NULL::VARCHAR AS attmissingval
	FROM (SELECT relid, num, name, type, modifier, required, initial, acl, identity FROM tarn_columns
		UNION ALL SELECT oid, position, column_name, type, modifier, false, '', '', '' FROM tarn_index_keys)
	LEFT JOIN tarn_all_types t ON t.oid = type;

CREATE VIEW pg_attrdef AS SELECT default_oid AS oid, relid AS adrelid, num::SMALLINT AS adnum, initial AS adbin FROM tarn_columns WHERE initial <> '';

CREATE MACRO tarn_action(_kind, _action) AS if(_kind = 'f', CASE _action WHEN 'RESTRICT' THEN 'r' WHEN 'CASCADE' THEN 'c' WHEN 'SET NULL' THEN 'n' WHEN 'SET DEFAULT' THEN 'd' ELSE 'a' END, ' ');

CREATE VIEW pg_constraint AS SELECT oid, name AS conname, namespace AS connamespace, kind AS contype, is_deferrable AS condeferrable, is_deferred AS condeferred, is_enforced AS conenforced, is_valid AS convalidated, relid AS conrelid,
	0::BIGINT AS contypid, indexid AS conindid, 0::BIGINT AS conparentid, refid AS confrelid, tarn_action(kind, on_update) AS confupdtype, tarn_action(kind, on_delete) AS confdeltype,
	if(kind = 'f', if(match_full, 'f', 's'), ' ') AS confmatchtype, true AS conislocal, 0 AS coninhcount, kind <> 'c' AS connoinherit, keys::SMALLINT[] AS conkey,
	if(kind = 'f', refkeys::SMALLINT[], NULL) AS confkey, NULL::BIGINT[] AS conpfeqop, NULL::BIGINT[] AS conppeqop, NULL::BIGINT[] AS conffeqop, NULL::SMALLINT[] AS confdelsetcols,
	NULL::BIGINT[] AS conexclop, if(kind = 'c', '(' || definition || ')', NULL) AS conbin
	FROM tarn_rules;

CREATE VIEW pg_index AS SELECT oid AS indexrelid, relid AS indrelid, len(keys::SMALLINT[])::SMALLINT AS indnatts, indnatts AS indnkeyatts, is_unique AS indisunique, nulls_not_distinct AS indnullsnotdistinct,
	is_primary AS indisprimary, false AS indisexclusion, NOT is_deferrable AS indimmediate, false AS indisclustered, true AS indisvalid, false AS indcheckxmin, true AS indisready, true AS indislive,
	false AS indisreplident, keys::SMALLINT[] AS indkey, [0::BIGINT FOR k IN keys::SMALLINT[]] AS indcollation, classes::BIGINT[] AS indclass, flags::SMALLINT[] AS indoption,
	NULL::VARCHAR AS indexprs, NULL::VARCHAR AS indpred
	FROM tarn_indexes;

CREATE VIEW pg_opclass AS SELECT oid::BIGINT AS oid, 403::BIGINT AS opcmethod, opcname, 11::BIGINT AS opcnamespace, 10::BIGINT AS opcowner, 0::BIGINT AS opcfamily, 25::BIGINT AS opcintype,
	opcname = 'text_ops' AS opcdefault, 0::BIGINT AS opckeytype
	FROM (VALUES (3126, 'text_ops'), (4217, 'text_pattern_ops'), (4218, 'varchar_pattern_ops'), (4219, 'bpchar_pattern_ops')) AS t(oid, opcname);

CREATE VIEW pg_indexes AS SELECT schema AS schemaname, table_name AS tablename, name AS indexname, NULL::VARCHAR AS tablespace, definition AS indexdef FROM tarn_table_indexes;

CREATE VIEW pg_description AS SELECT oid AS objoid, 1259::BIGINT AS classoid, 0 AS objsubid, comment AS description FROM tarn_tables WHERE comment <> ''
	UNION ALL SELECT relid, 1259, num::INTEGER, comment FROM tarn_columns WHERE comment <> ''
	UNION ALL SELECT 2200, 2615, 0, 'standard public schema';

-- pg_dump orders the refreshes of materialized views by the dependencies of their rules. Other clients see no rules, because dbt would
-- conclude that a view stays with a table that it has swapped out, and is dropped with that table.
CREATE VIEW pg_rewrite AS SELECT oid, '_RETURN' AS rulename, oid AS ev_class, '1' AS ev_type, 'O' AS ev_enabled, true AS is_instead FROM tarn_tables
	WHERE kind IN ('v', 'm') AND tarn_setting('application_name') = 'pg_dump';

CREATE VIEW pg_depend AS SELECT classid::BIGINT AS classid, objid, 0 AS objsubid, 1259::BIGINT AS refclassid, refobjid, 0 AS refobjsubid, 'n' AS deptype
	FROM (SELECT 1259 AS classid, * FROM tarn_dependencies UNION ALL SELECT 2618, * FROM tarn_dependencies WHERE objid IN (SELECT oid FROM pg_rewrite)
		UNION ALL SELECT 2604, * FROM tarn_sequence_defaults)
	UNION ALL SELECT 1259, seqrelid, 0, 1259, relid, num::INTEGER, if(is_identity, 'i', 'a') FROM tarn_sequences WHERE relid <> 0;

CREATE VIEW pg_tables AS SELECT schema AS schemaname, name AS tablename, pg_get_userbyid(owner) AS tableowner, NULL::VARCHAR AS tablespace, oid IN (SELECT indrelid FROM pg_index) AS hasindexes, false AS hasrules, false AS hastriggers, secured AS rowsecurity
	FROM tarn_tables WHERE kind = 'r';

CREATE VIEW pg_views AS SELECT schema AS schemaname, name AS viewname, pg_get_userbyid(owner) AS viewowner, query AS definition FROM tarn_tables WHERE kind = 'v';

CREATE VIEW pg_matviews AS SELECT schema AS schemaname, name AS matviewname, pg_get_userbyid(owner) AS matviewowner, NULL::VARCHAR AS tablespace, oid IN (SELECT relid FROM tarn_indexes) AS hasindexes,
	populated AS ispopulated, query AS definition FROM tarn_tables WHERE kind = 'm';

CREATE VIEW pg_stat_user_tables AS SELECT oid AS relid, schema AS schemaname, name AS relname, 0::BIGINT AS seq_scan, 0::BIGINT AS idx_scan, rows AS n_live_tup, 0::BIGINT AS n_dead_tup FROM tarn_tables
	WHERE kind = 'r';

-- Tools list tables and indexes through the statistics views. The counters that Tarn lacks are null.
CREATE VIEW pg_stat_all_tables AS FROM pg_stat_user_tables;
CREATE VIEW pg_statio_user_tables AS SELECT relid, schemaname, relname FROM pg_stat_user_tables;
CREATE VIEW pg_statio_all_tables AS FROM pg_statio_user_tables;
CREATE VIEW pg_statio_user_sequences AS SELECT oid AS relid, schema AS schemaname, name AS relname FROM tarn_tables WHERE kind = 'S';
CREATE VIEW pg_statio_all_sequences AS FROM pg_statio_user_sequences;
CREATE VIEW pg_stat_user_indexes AS SELECT t.oid AS relid, indexrelid, t.schema AS schemaname, t.name AS relname, i.name AS indexrelname
	FROM pg_index JOIN tarn_tables t ON t.oid = indrelid JOIN tarn_relations i ON i.oid = indexrelid;
CREATE VIEW pg_stat_all_indexes AS FROM pg_stat_user_indexes;
CREATE VIEW pg_statio_user_indexes AS SELECT relid, indexrelid, schemaname, relname, indexrelname FROM pg_stat_user_indexes;
CREATE VIEW pg_statio_all_indexes AS FROM pg_statio_user_indexes;

CREATE VIEW pg_am AS SELECT oid::BIGINT AS oid, amname, 0::BIGINT AS amhandler, amtype FROM (VALUES (2, 'heap', 't'), (403, 'btree', 'i'), (405, 'hash', 'i')) AS t(oid, amname, amtype);

-- Sequences. tarn_sequences and tarn_sequence_defaults are in sequence.go.

CREATE VIEW pg_sequence AS SELECT seqrelid, seqtypid, seqstart, seqincrement, seqmax, seqmin, seqcache, seqcycle FROM tarn_sequences;

CREATE VIEW pg_sequences AS SELECT schema AS schemaname, name AS sequencename, pg_get_userbyid(owner) AS sequenceowner, format_type(seqtypid, -1) AS data_type, seqstart AS start_value,
	seqmin AS min_value, seqmax AS max_value, seqincrement AS increment_by, seqcycle AS cycle, seqcache AS cache_size, if(is_called, last, NULL) AS last_value
	FROM tarn_sequences JOIN tarn_objects ON oid = seqrelid;

CREATE VIEW information_schema_sequences AS SELECT $database AS sequence_catalog, schema AS sequence_schema, name AS sequence_name, format_type(seqtypid, -1) AS data_type,
	bits::INTEGER AS numeric_precision, 2 AS numeric_precision_radix, 0 AS numeric_scale, seqstart::VARCHAR AS start_value, seqmin::VARCHAR AS minimum_value,
	seqmax::VARCHAR AS maximum_value, seqincrement::VARCHAR AS increment, if(seqcycle, 'YES', 'NO') AS cycle_option
	FROM tarn_sequences JOIN tarn_objects ON oid = seqrelid WHERE NOT is_identity;

CREATE MACRO tarn_counter(_id) AS TABLE SELECT last AS last_value, is_called FROM tarn_sequences WHERE id = _id;
CREATE MACRO pg_sequence_last_value(_sequence) AS (SELECT _last FROM (SELECT seqrelid AS _relid, last AS _last FROM tarn_sequences WHERE is_called) WHERE _relid = tarn_table(_sequence));
CREATE VIEW tarn_serials AS SELECT c.relid AS _relid, c.name AS _owner, seqrelid AS _sequence, qualified AS _shown FROM tarn_column_names c
	LEFT JOIN tarn_sequences s ON s.relid = c.relid AND column_name = c.name;
CREATE MACRO tarn_serial(_table, _column) AS (SELECT CASE WHEN bool_or(_owner = _column) OR _column IN ('tableoid', 'ctid', 'xmin', 'xmax', 'cmin', 'cmax')
	THEN min({'name': _shown, 'oid': _sequence}) FILTER (_owner = _column AND _sequence IS NOT NULL)
	WHEN count(*) > 0 AND _column IS NOT NULL THEN error('column "' || _column || '" of relation "' || _table::VARCHAR || '" does not exist') END
	FROM tarn_serials WHERE _relid = tarn_to_regclass(_table));
CREATE MACRO pg_get_serial_sequence(_table, _column) AS struct_extract(tarn_serial(_table, _column), 'name');
CREATE MACRO tarn_serial_oid(_table, _column) AS struct_extract(tarn_serial(_table, _column), 'oid');
CREATE MACRO tarn_on_sequence(_user, _sequence, _privilege) AS tarn_holds(_user, tarn_table(_sequence), tarn_privileges(_privilege, ['USAGE', 'SELECT', 'UPDATE']));
CREATE MACRO has_sequence_privilege(_sequence, _privilege) AS tarn_on_sequence($user, _sequence, _privilege), (_user, _sequence, _privilege) AS tarn_on_sequence(_user, _sequence, _privilege);

-- The port evaluates these functions. Only probes for types see currval and lastval.
CREATE MACRO nextval(_sequence) AS {'nextval': _sequence::VARCHAR};
CREATE MACRO setval(_sequence, _value) AS {'setval': _sequence::VARCHAR, 'value': _value::BIGINT, 'is_called': true},
	(_sequence, _value, _is_called) AS {'setval': _sequence::VARCHAR, 'value': _value::BIGINT, 'is_called': _is_called::BOOLEAN};
CREATE MACRO currval(_sequence) AS error('currval is not supported here: ' || _sequence::VARCHAR)::BIGINT;
CREATE MACRO lastval() AS error('lastval is not supported here')::BIGINT;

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
CREATE MACRO current_schema() AS $explicit_path[1];
CREATE MACRO current_schemas(_implicit) AS CASE WHEN _implicit THEN ['pg_catalog'] || $path ELSE $explicit_path END;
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
CREATE VIEW pg_stat_database AS SELECT oid AS datid, datname, (SELECT count(*) FROM tarn_sessions)::INTEGER AS numbackends FROM pg_database;
CREATE VIEW pg_stat_database_conflicts AS SELECT oid AS datid, datname FROM pg_database;
CREATE VIEW pg_stat_gssapi AS SELECT pid::INTEGER AS pid, false AS gss_authenticated, false AS encrypted FROM tarn_sessions;
CREATE VIEW pg_stat_ssl AS SELECT pid::INTEGER AS pid FROM tarn_sessions;
CREATE VIEW pg_prepared_statements AS SELECT '' AS name WHERE error('pg_prepared_statements is not supported');
CREATE VIEW pg_timezone_names AS SELECT name, utc_offset, is_dst FROM pg_timezone_names();
CREATE MACRO pg_show_all_settings() AS TABLE FROM pg_settings;
CREATE MACRO pg_is_wal_replay_paused() AS false;
CREATE MACRO pg_is_in_recovery() AS tarn_setting('in_hot_standby') = 'on';
CREATE MACRO pg_postmaster_start_time() AS error('pg_postmaster_start_time is not supported, because nodes start separately')::TIMESTAMPTZ;
CREATE MACRO pg_conf_load_time() AS error('pg_conf_load_time is not supported, because there is no configuration file to reload')::TIMESTAMPTZ;
CREATE MACRO inet_server_addr() AS NULL::VARCHAR;
CREATE MACRO inet_server_port() AS NULL::INTEGER;
CREATE MACRO inet_client_addr() AS NULL::VARCHAR;
CREATE MACRO pg_advisory_unlock_all() AS '';
CREATE MACRO txid_current() AS error('txid_current is not supported, because transactions have no numbers')::BIGINT;

-- Names. One with a schema is shop.orders, "shop"."orders" or "shop.orders".

CREATE MACRO tarn_plain(_name) AS replace(regexp_replace(regexp_replace(_name::VARCHAR, '"\s*\.\s*"', '"."'), '^"?(public|pg_catalog)"?\.', ''), '"', '');

-- The names that a text may mean: with its unquoted parts folded, or as it is written, because other ports do not fold. The
-- first is preferred, and sorts last.
CREATE MACRO tarn_spellings(_name) AS [array_to_string(list_transform(string_split(trim(_name::VARCHAR), '"'),
	lambda _part, _position: if(_position % 2 = 1, regexp_replace(lower(_part), '\s*\.\s*', '.', 'g'), _part)), '"'), _name::VARCHAR];
CREATE MACRO tarn_meanings(_name) AS list_transform(tarn_spellings(_name), lambda _spelling: tarn_plain(_spelling));
CREATE MACRO tarn_missing(_kind, _name) AS CASE WHEN _name IS NOT NULL THEN error(_kind || ' "' || _name::VARCHAR || '" does not exist') END;

CREATE VIEW tarn_classes AS SELECT oid AS _class, name AS _class_name, tarn_shown(pg_quote_ident(schema), pg_quote_ident(name)) AS _class_path, list_position($path, schema) AS _class_rank FROM tarn_relations
	UNION ALL SELECT oid, name, name, 0 FROM tarn_catalogs;
CREATE MACRO to_regclass(_name) AS coalesce(try_cast(_name::VARCHAR AS BIGINT), (SELECT first(_class ORDER BY _class_rank NULLS LAST, _class_name DESC)
	FROM tarn_classes, (SELECT tarn_plain(_spelling) AS _path, replace(_spelling, '"', '') AS _last FROM (SELECT unnest(tarn_spellings(_name)) AS _spelling))
	WHERE replace(_class_path, '"', '') = _path OR _class_name = _last AND _class_rank IS NOT NULL));
CREATE MACRO tarn_to_regclass(_name) AS coalesce(to_regclass(_name), tarn_missing('relation', _name));
CREATE MACRO tarn_from_regclass(_oid) AS coalesce((SELECT _class_path FROM tarn_classes WHERE _class = _oid), nullif(_oid::VARCHAR, '0'), if(_oid = 0, '-', NULL));
CREATE MACRO tarn_shown(_schema, _name) AS CASE _schema WHEN 'public' THEN _name ELSE _schema || '.' || _name END;

-- Tools also name types of PostgreSQL that Tarn lacks, as psql does with 'trigger'::regtype.
CREATE VIEW tarn_type_names AS SELECT oid AS _type, typname AS _type_name, typarray AS _array FROM tarn_all_types UNION ALL VALUES
	(27, 'tid', 1010), (28, 'xid', 1011), (29, 'cid', 1012), (30, 'oidvector', 1013), (142, 'xml', 143), (194, 'pg_node_tree', 0), (269, 'table_am_handler', 0),
	(325, 'index_am_handler', 0), (600, 'point', 1017), (601, 'lseg', 1018), (602, 'path', 1019), (603, 'box', 1020), (604, 'polygon', 1027), (628, 'line', 629),
	(650, 'cidr', 651), (718, 'circle', 719), (774, 'macaddr8', 775), (790, 'money', 791), (829, 'macaddr', 1040), (869, 'inet', 1041), (1033, 'aclitem', 1034),
	(1266, 'timetz', 1270), (1560, 'bit', 1561), (1562, 'varbit', 1563), (1790, 'refcursor', 2201), (2202, 'regprocedure', 2207), (2203, 'regoper', 2208),
	(2204, 'regoperator', 2209), (2249, 'record', 2287), (2275, 'cstring', 1263), (2276, 'any', 0), (2277, 'anyarray', 0), (2278, 'void', 0), (2279, 'trigger', 0),
	(2280, 'language_handler', 0), (2281, 'internal', 0), (2283, 'anyelement', 0), (2776, 'anynonarray', 0), (2970, 'txid_snapshot', 2949), (3115, 'fdw_handler', 0),
	(3220, 'pg_lsn', 3221), (3310, 'tsm_handler', 0), (3500, 'anyenum', 0), (3614, 'tsvector', 3643), (3615, 'tsquery', 3645), (3642, 'gtsvector', 3644),
	(3734, 'regconfig', 3735), (3769, 'regdictionary', 3770), (3831, 'anyrange', 0), (3838, 'event_trigger', 0), (3904, 'int4range', 3905), (3906, 'numrange', 3907),
	(3908, 'tsrange', 3909), (3910, 'tstzrange', 3911), (3912, 'daterange', 3913), (3926, 'int8range', 3927), (4072, 'jsonpath', 4073), (4089, 'regnamespace', 4090),
	(4096, 'regrole', 4097), (4191, 'regcollation', 4192), (4451, 'int4multirange', 6150), (4532, 'nummultirange', 6151), (4533, 'tsmultirange', 6152),
	(4534, 'tstzmultirange', 6153), (4535, 'datemultirange', 6155), (4536, 'int8multirange', 6157), (4537, 'anymultirange', 0),
	(4538, 'anycompatiblemultirange', 0), (5038, 'pg_snapshot', 5039), (5069, 'xid8', 271), (5077, 'anycompatible', 0), (5078, 'anycompatiblearray', 0),
	(5079, 'anycompatiblenonarray', 0), (5080, 'anycompatiblerange', 0);
CREATE MACRO to_regtype(_name) AS coalesce(try_cast(_name AS BIGINT), (SELECT min(if(_internal LIKE '%[]', nullif(_array, 0), _type))
	FROM tarn_type_names, (SELECT _pg_internal_type(_name::VARCHAR) AS _internal) WHERE _type_name = rtrim(_internal, '[]')))::BIGINT;
CREATE MACRO tarn_to_regtype(_name) AS coalesce(to_regtype(_name), tarn_missing('type', _name));
CREATE MACRO tarn_from_regtype(_oid) AS coalesce((SELECT _long FROM (SELECT oid AS _number, long AS _long FROM tarn_all_types) WHERE _number = _oid), _oid::VARCHAR);
CREATE MACRO tarn_to_regproc(_name) AS coalesce(try_cast(_name AS BIGINT), if(_name::VARCHAR = '-', 0, NULL),
	(SELECT oid FROM pg_proc WHERE proname = split_part(tarn_plain(_name), '(', 1)), tarn_missing('function', _name));
CREATE MACRO tarn_from_regproc(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, proname AS _shown FROM pg_proc) WHERE _number = _oid), '-');
CREATE MACRO to_regnamespace(_name) AS coalesce(try_cast(_name AS BIGINT), (SELECT first(_number ORDER BY _shown DESC)
	FROM (SELECT oid AS _number, name AS _shown FROM tarn_schemas UNION ALL VALUES (99, 'pg_toast')) WHERE _shown IN tarn_meanings(_name)));
CREATE MACRO tarn_to_regnamespace(_name) AS coalesce(to_regnamespace(_name), tarn_missing('schema', _name));
CREATE MACRO tarn_from_regnamespace(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, nspname AS _shown FROM pg_namespace) WHERE _number = _oid), _oid::VARCHAR);
CREATE MACRO to_regrole(_name) AS coalesce(try_cast(_name AS BIGINT), tarn_role(tarn_meanings(_name)[1]), tarn_role(tarn_plain(_name)));
CREATE MACRO tarn_to_regrole(_name) AS coalesce(to_regrole(_name), tarn_missing('role', _name));
CREATE MACRO tarn_from_regrole(_oid) AS pg_get_userbyid(_oid);
CREATE MACRO pg_get_userbyid(_oid) AS coalesce((SELECT _shown FROM (SELECT oid AS _number, name AS _shown FROM tarn_roles) WHERE _number = _oid), 'unknown (OID=' || _oid || ')');
CREATE MACRO pg_encoding_to_char(_encoding) AS 'UTF8';
CREATE MACRO pg_char_to_encoding(_name) AS 6;
CREATE MACRO parse_ident(_name) AS string_split(replace(_name, '"', ''), '.');
CREATE MACRO pg_get_keywords() AS TABLE SELECT keyword_name AS word, CASE keyword_category WHEN 'reserved' THEN 'R' ELSE 'U' END AS catcode FROM duckdb_keywords();
CREATE MACRO quote_literal(_text) AS '''' || replace(_text::VARCHAR, '''', '''''') || '''';
CREATE MACRO pg_my_temp_schema() AS coalesce((SELECT oid FROM tarn_schemas WHERE name = $temporary), 0);
CREATE MACRO pg_is_other_temp_schema(_oid) AS _oid IN (SELECT oid FROM tarn_schemas WHERE name <> $temporary AND regexp_full_match(name, 'temp(_[0-9a-f]{8,}){2}'));
CREATE MACRO acldefault(_kind, _owner) AS (SELECT CASE _kind WHEN 'n' THEN [_shown || '=UC/' || _shown] WHEN 's' THEN [_shown || '=rwU/' || _shown] WHEN 'r' THEN [_shown || '=arwdD/' || _shown] ELSE [] END
	FROM (SELECT oid AS _number, quoted AS _shown FROM tarn_roles) WHERE _number = _owner);
CREATE MACRO pg_options_to_table(_options) AS TABLE SELECT NULL::VARCHAR AS option_name, NULL::VARCHAR AS option_value WHERE false;
CREATE MACRO quote_ident(_name) AS CASE WHEN regexp_full_match(_name, '[a-z_][a-z0-9_$]*') THEN _name ELSE '"' || replace(_name, '"', '""') || '"' END;

-- Roles and privileges, as far as SHOW ROLES, SHOW GRANTS and SHOW POLICIES reveal them to the caller. The OID 0 is PUBLIC.

CREATE VIEW pg_roles AS SELECT name AS rolname, if(listed OR super, super, NULL) AS rolsuper, true AS rolinherit, rolsuper AS rolcreaterole, false AS rolcreatedb,
	if(listed, login, NULL) AS rolcanlogin, false AS rolreplication, -1 AS rolconnlimit, '********' AS rolpassword, NULL::TIMESTAMPTZ AS rolvaliduntil, rolsuper AS rolbypassrls,
	NULL::VARCHAR[] AS rolconfig, oid FROM tarn_roles WHERE oid <> 0;

CREATE VIEW pg_authid AS SELECT oid, rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls, rolconnlimit,
	rolpassword FROM pg_roles;

CREATE VIEW pg_user AS SELECT rolname AS usename, oid AS usesysid, false AS usecreatedb, rolsuper AS usesuper, false AS userepl, rolbypassrls AS usebypassrls, rolpassword AS passwd,
	rolvaliduntil AS valuntil, rolconfig AS useconfig FROM pg_roles WHERE rolcanlogin;

CREATE VIEW pg_shadow AS FROM pg_user;

CREATE VIEW pg_group AS SELECT rolname AS groname, oid AS grosysid, ARRAY(SELECT member FROM pg_auth_members WHERE roleid = oid) AS grolist
	FROM pg_roles WHERE NOT rolcanlogin;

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
	FROM tarn_grants g JOIN tarn_tables t ON t.oid = objid JOIN tarn_roles r ON r.oid = g.grantee WHERE num = 0 AND NOT implied AND kind IN ('r', 'v');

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
CREATE MACRO tarn_table(_table) AS (SELECT first(_oid ORDER BY list_position($path, _in) NULLS LAST, _bare DESC) FROM (SELECT oid AS _oid, schema AS _in, name AS _bare FROM tarn_objects WHERE kind <> 'n'),
	(SELECT tarn_plain(_spelling) AS _path, replace(_spelling, '"', '') AS _last FROM (SELECT unnest(tarn_spellings(_table)) AS _spelling))
	WHERE _path IN (_oid::VARCHAR, tarn_shown(_in, _bare)) OR _bare = _last AND list_contains($path, _in));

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

CREATE MACRO tarn_constraintdef(_oid, _pretty) AS (SELECT CASE WHEN _kind <> 'c' THEN _text WHEN _pretty THEN 'CHECK (' || _text || ')' ELSE 'CHECK ((' || _text || '))' END
	FROM (SELECT oid AS _number, kind AS _kind, definition AS _text FROM tarn_constraints) WHERE _number = _oid);
CREATE MACRO pg_get_constraintdef(_oid) AS tarn_constraintdef(_oid, false), (_oid, _pretty) AS tarn_constraintdef(_oid, _pretty);
CREATE MACRO tarn_indexdef(_oid, _column) AS (SELECT if(_column = 0, _text, regexp_extract_all(_list, '(?:"[^"]*")+|[^ ,]+')[_column])
	FROM (SELECT oid AS _number, definition AS _text, column_list AS _list FROM tarn_indexes) WHERE _number = _oid);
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
CREATE MACRO pg_get_statisticsobjdef_columns(_oid) AS NULL::VARCHAR;
CREATE MACRO pg_tablespace_location(_oid) AS '';

CREATE MACRO pg_table_size(_table) AS (SELECT _bytes FROM (SELECT oid AS _number, bytes AS _bytes FROM tarn_tables) WHERE _number = tarn_to_regclass(_table::VARCHAR));
CREATE MACRO pg_relation_size(_table) AS pg_table_size(_table), (_table, _fork) AS pg_table_size(_table);
CREATE MACRO pg_total_relation_size(_table) AS pg_table_size(_table);
CREATE MACRO pg_indexes_size(_table) AS 0::BIGINT;
CREATE MACRO pg_stat_get_numscans(_table) AS 0::BIGINT;
CREATE MACRO pg_database_size(_database) AS (SELECT sum(bytes) FROM tarn_tables)::BIGINT;

-- Functions on arrays. generate_series and others are DuckDB's.

CREATE MACRO array_upper(_array, _dimension) AS pg_array_length(_array, _dimension);
CREATE MACRO array_lower(_array, _dimension) AS CASE WHEN pg_array_length(_array, _dimension) > 0 THEN 1 END;
CREATE MACRO array_remove(_array, _value) AS list_filter(_array, lambda x: x IS DISTINCT FROM _value);
CREATE MACRO _pg_expandarray(_array) AS unnest([{'x': _array[i], 'n': i} FOR i IN range(1, coalesce(len(_array), 0) + 1)]);

-- The information schema. The names have a _ where a statement has a dot.

CREATE VIEW information_schema_schemata AS SELECT $database AS catalog_name, nspname AS schema_name, pg_get_userbyid(nspowner) AS schema_owner FROM pg_namespace;

CREATE VIEW information_schema_tables AS SELECT $database AS table_catalog, schema AS table_schema, name AS table_name,
	CASE WHEN schema = $temporary THEN 'LOCAL TEMPORARY' WHEN kind = 'v' THEN 'VIEW' ELSE 'BASE TABLE' END AS table_type,
	if(kind = 'r', 'YES', 'NO') AS is_insertable_into, 'NO' AS is_typed FROM tarn_tables WHERE kind IN ('r', 'v');

CREATE VIEW information_schema_views AS SELECT $database AS table_catalog, schema AS table_schema, name AS table_name, query AS view_definition, 'NONE' AS check_option, 'NO' AS is_updatable,
	'NO' AS is_insertable_into, 'NO' AS is_trigger_updatable, 'NO' AS is_trigger_deletable, 'NO' AS is_trigger_insertable_into
	FROM tarn_tables WHERE kind = 'v';

CREATE VIEW information_schema_table_constraints AS SELECT $database AS constraint_catalog, schema AS constraint_schema, r.name AS constraint_name, $database AS table_catalog, schema AS table_schema,
	table_name, CASE kind WHEN 'p' THEN 'PRIMARY KEY' WHEN 'u' THEN 'UNIQUE' WHEN 'f' THEN 'FOREIGN KEY' ELSE 'CHECK' END AS constraint_type, if(r.is_deferrable, 'YES', 'NO') AS is_deferrable,
	if(is_deferred, 'YES', 'NO') AS initially_deferred, if(r.is_enforced, 'YES', 'NO') AS enforced, if(kind = 'u', if(nulls_not_distinct, 'NO', 'YES'), NULL) AS nulls_distinct
	FROM tarn_rules r LEFT JOIN tarn_indexes i ON i.oid = r.indexid;

CREATE VIEW information_schema_key_column_usage AS SELECT $database AS constraint_catalog, r.schema AS constraint_schema, r.name AS constraint_name, $database AS table_catalog, r.schema AS table_schema,
	r.table_name, c.name AS column_name, list_position(r.keys, c.num) AS ordinal_position, list_position(i.keys::BIGINT[], r.refkeys[ordinal_position]) AS position_in_unique_constraint
	FROM tarn_rules r JOIN tarn_indexes i ON i.oid = r.indexid JOIN tarn_columns c ON c.relid = r.relid AND list_contains(r.keys, c.num) ORDER BY r.relid, r.name, ordinal_position;

CREATE VIEW information_schema_constraint_column_usage AS SELECT $database AS table_catalog, t.schema AS table_schema, t.name AS table_name, c.name AS column_name, $database AS constraint_catalog,
	r.schema AS constraint_schema, r.name AS constraint_name
	FROM tarn_rules r JOIN tarn_tables t ON t.oid = if(r.kind = 'f', r.refid, r.relid) JOIN tarn_columns c ON c.relid = t.oid AND list_contains(if(r.kind = 'f', r.refkeys, r.keys), c.num);

CREATE VIEW information_schema_constraint_table_usage AS SELECT $database AS table_catalog, i.schema AS table_schema, i.table_name, $database AS constraint_catalog, r.schema AS constraint_schema,
	r.name AS constraint_name FROM tarn_rules r JOIN tarn_table_indexes i ON i.oid = r.indexid;

CREATE VIEW information_schema_referential_constraints AS SELECT $database AS constraint_catalog, f.schema AS constraint_schema, f.name AS constraint_name,
	if(u.oid IS NULL, NULL, $database) AS unique_constraint_catalog, u.schema AS unique_constraint_schema, u.name AS unique_constraint_name, if(f.match_full, 'FULL', 'NONE') AS match_option,
	f.on_update AS update_rule, f.on_delete AS delete_rule FROM tarn_rules f LEFT JOIN tarn_rules u ON u.oid = f.indexid WHERE f.kind = 'f';

CREATE VIEW information_schema_check_constraints AS SELECT $database AS constraint_catalog, schema AS constraint_schema, name AS constraint_name, '((' || definition || '))' AS check_clause
	FROM tarn_rules WHERE kind = 'c';

CREATE VIEW information_schema_column_udt_usage AS SELECT udt_catalog, udt_schema, udt_name, table_catalog, table_schema, table_name, column_name
	FROM information_schema_columns;

CREATE VIEW information_schema_element_types AS SELECT table_catalog AS object_catalog, table_schema AS object_schema, table_name AS object_name,
	'TABLE' AS object_type, c.dtd_identifier AS collection_type_identifier, t.long AS data_type, udt_catalog, udt_schema, t.typname AS udt_name,
	'a' || c.dtd_identifier AS dtd_identifier FROM information_schema_columns c JOIN tarn_all_types t ON c.udt_name = '_' || t.typname;

CREATE VIEW information_schema_constraint_table_usage AS SELECT $database AS table_catalog, t.schema AS table_schema, t.name AS table_name,
	$database AS constraint_catalog, s.name AS constraint_schema, conname AS constraint_name
	FROM pg_constraint JOIN tarn_tables t ON t.oid = if(contype = 'f', confrelid, conrelid) JOIN tarn_schemas s ON s.oid = connamespace WHERE contype <> 'c';

CREATE VIEW information_schema_view_table_usage AS SELECT $database AS view_catalog, v.schema AS view_schema, v.name AS view_name,
	$database AS table_catalog, t.schema AS table_schema, t.name AS table_name
	FROM tarn_dependencies JOIN tarn_tables v ON v.oid = objid JOIN tarn_tables t ON t.oid = refobjid WHERE v.kind = 'v' AND t.kind IN ('r', 'v');

CREATE VIEW information_schema_column_privileges AS SELECT DISTINCT pg_get_userbyid(t.owner) AS grantor, if(r.oid = 0, 'PUBLIC', r.name) AS grantee,
	$database AS table_catalog, t.schema AS table_schema, t.name AS table_name, c.name AS column_name, privilege AS privilege_type,
	if(r.oid = t.owner, 'YES', 'NO') AS is_grantable
	FROM tarn_grants g JOIN tarn_tables t ON t.oid = objid JOIN tarn_roles r ON r.oid = g.grantee JOIN tarn_columns c ON c.relid = objid
	WHERE g.num IN (0, c.num) AND NOT implied AND t.kind IN ('r', 'v') AND privilege IN ('SELECT', 'INSERT', 'UPDATE');

CREATE VIEW information_schema_role_column_grants AS FROM information_schema_column_privileges WHERE grantee <> 'PUBLIC' OR pg_has_role(grantor, 'USAGE');

CREATE VIEW information_schema_enabled_roles AS SELECT name AS role_name FROM tarn_roles JOIN tarn_members ON roleid = oid
	WHERE member = tarn_subject($user) AND oid <> 0;

CREATE VIEW information_schema_applicable_roles AS SELECT pg_get_userbyid(member) AS grantee, pg_get_userbyid(roleid) AS role_name, 'NO' AS is_grantable
	FROM pg_auth_members WHERE pg_get_userbyid(member) IN (FROM information_schema_enabled_roles);

CREATE VIEW information_schema_character_sets AS SELECT 'UTF8' AS character_set_name, 'UCS' AS character_repertoire, 'UTF8' AS form_of_use,
	$database AS default_collate_catalog;

CREATE VIEW information_schema_information_schema_catalog_name AS SELECT $database AS catalog_name;
