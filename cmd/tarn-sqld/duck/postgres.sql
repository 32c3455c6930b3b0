-- Functions with PostgreSQL's semantics. The PostgreSQL port translates statements into calls of these macros (package
-- cmd/tarn-sqld/postgres/dialect). Views store the calls, so every connection has the macros.
--
-- A macro that needs an argument twice binds it with list_transform, because the argument may be volatile.

-- Patterns

CREATE MACRO _pg_join(_parts) AS list_aggregate([''] || _parts, 'string_agg', '');

-- An atom is a bracket expression, an escape, the start of a special group, or one character.
CREATE MACRO _pg_atoms(_pattern) AS regexp_extract_all(_pattern,
	'(?s)\[\^?\]?(?:\[[:.=].*?[:.=]\]|\\.|[^\]])*\]|\\(?:x[[:xdigit:]]+|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|.)|\(\?(?:[is]\)|.)|.');

-- RE2 rejects this class, and quotes its name. error() would prevent constant folding, so that each row compiles the pattern.
CREATE MACRO _pg_unsupported(_atom) AS '[[:' || _atom || ' is not supported:]]';

-- _pg_member translates an atom as a member of an RE2 character class. RE2's own \w, \s and [:alpha:] match only ASCII.
CREATE MACRO _pg_member(_atom) AS CASE
	WHEN _atom IN ('\w', '[:word:]') THEN '\pL\p{Nd}_'
	WHEN _atom IN ('\s', '[:space:]') THEN '\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}'
	WHEN _atom = '[:alpha:]' THEN '\pL'
	WHEN _atom = '[:alnum:]' THEN '\pL\p{Nd}'
	WHEN _atom = '[:upper:]' THEN '\p{Lu}'
	WHEN _atom = '[:lower:]' THEN '\p{Ll}'
	WHEN _atom = '[:punct:]' THEN '\pP\pS'
	WHEN _atom = '\b' THEN '\x08'
	WHEN _atom = '\e' THEN '\x1b'
	WHEN _atom = '\B' THEN '\\'
	WHEN regexp_matches(_atom, '^\\[xuU].') THEN '\x{' || _atom[3:] || '}'
	WHEN regexp_matches(_atom, '^\\[^[:ascii:]]') THEN _atom[2:]
	WHEN regexp_matches(_atom, '^(?s:.|\\[adDfnrtv[:^alnum:]]|\[:(x?digit|ascii):\])$') THEN _atom
	ELSE _pg_unsupported(_atom) END;

CREATE MACRO _pg_atom(_atom) AS CASE
	WHEN _atom IN ('\A', '(?:', '(?i)', '(?s)') THEN _atom
	WHEN _atom = '\Z' THEN '\z'
	WHEN _atom IN ('\w', '\s', '\W', '\S') THEN if(_atom = lower(_atom), '[', '[^') || _pg_member(lower(_atom)) || ']'
	WHEN _atom[1] <> '[' THEN _pg_member(_atom)
	ELSE '[' || _pg_join([_pg_member(_m) FOR _m IN regexp_extract_all(_atom[2:], '(?s)\[[:.=].*?[:.=]\]|\\(?:x[[:xdigit:]]+|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|.)|.')]) END;

-- pg_regex translates a regular expression for RE2.
CREATE MACRO pg_regex(_pattern) AS '(?s)' || _pg_join([_pg_atom(_a) FOR _a IN _pg_atoms(_pattern::VARCHAR)]);

CREATE MACRO pg_regexes(_patterns) AS [pg_regex(_p) FOR _p IN coalesce(_patterns::VARCHAR[], [NULL])];

-- pg_similar translates a pattern of SIMILAR TO, whose escape character is a backslash, into a regular expression.
CREATE MACRO pg_similar(_pattern) AS '(?s)^(?:' || _pg_join([CASE
	WHEN _a = '%' THEN '.*'
	WHEN _a = '_' THEN '.'
	WHEN _a IN ('\', '\"') THEN ''
	WHEN _a IN ('.', '^', '$') THEN '\' || _a
	WHEN _a LIKE '(?%' THEN _pg_unsupported(_a)
	ELSE _pg_atom(_a) END FOR _a IN _pg_atoms(_pattern::VARCHAR)]) || ')$';

-- pg_likes translates LIKE patterns into regular expressions, because DuckDB has ~ ANY but no LIKE ANY.
CREATE MACRO pg_likes(_patterns) AS ['(?s)^' || _pg_join([CASE _a
	WHEN '%' THEN '.*'
	WHEN '_' THEN '.'
	WHEN '\' THEN _pg_unsupported('a final backslash')
	ELSE regexp_escape(_a[-1]) END FOR _a IN regexp_extract_all(_p, '(?s)\\.|.')]) || '$' FOR _p IN coalesce(_patterns::VARCHAR[], [NULL])];

CREATE MACRO _pg_replacement(_text) AS _pg_join([CASE
	WHEN _a = '\&' THEN '\0'
	WHEN regexp_matches(_a, '^\\([^1-9\\]|$)') THEN '\' || _a
	ELSE _a END FOR _a IN regexp_extract_all(_text::VARCHAR, '(?s)\\.|.')]);

CREATE MACRO pg_regexp_replace(_text, _pattern, _to) AS regexp_replace(_text, pg_regex(_pattern), _pg_replacement(_to)),
	(_text, _pattern, _to, _flags) AS regexp_replace(_text, pg_regex(_pattern), _pg_replacement(_to), _flags);

CREATE MACRO pg_regexp_split_to_array(_text, _pattern) AS regexp_split_to_array(_text, pg_regex(_pattern));

-- pg_regexp_substring is substring(text FROM 'pattern'): the first group if there is one, and otherwise the whole match.
CREATE MACRO pg_regexp_substring(_text, _pattern) AS regexp_extract_all(_text, pg_regex(_pattern), list_contains(_pg_atoms(_pattern), '(')::INTEGER)[1];

-- Numbers

CREATE MACRO _pg_decimal(_text) AS list_transform([_text], lambda _t: CASE
	WHEN _t::DECIMAL(38,20)::VARCHAR::DOUBLE <> _t::DOUBLE OR regexp_matches(_t, '(?i)\.\d{20}\d*[1-9]|[\d.]{17}e')
	THEN error('cannot cast ' || _t || ' to numeric without rounding; give a precision and scale, as in numeric(38,30)')
	ELSE _t::DECIMAL(38,20) END)[1];

-- DuckDB cannot choose an overload while it creates a caller, so _pg_numeric gets its overloads afterwards.
CREATE MACRO _pg_numeric(_type, _x) AS _x;

-- pg_numeric is a cast to numeric without a precision. DuckDB finds no overload for an aggregate, but for a lambda's parameter.
CREATE MACRO pg_numeric(_x) AS list_transform([_x], lambda _v: _pg_numeric(_v, _v))[1];

CREATE MACRO pg_numerics(_list) AS [pg_numeric(_n) FOR _n IN _list];

-- The first argument only selects the overload, because a typed parameter would be cast.
CREATE OR REPLACE MACRO _pg_numeric(_type DECIMAL(38,0), _x) AS _x,
	(_type HUGEINT, _x) AS _x::DECIMAL(38,0),
	(_type BIGINT, _x) AS _x::DECIMAL(19,0),
	(_type FLOAT, _x) AS _pg_decimal(printf('%.6g', _x)),
	(_type DOUBLE, _x) AS _pg_decimal(printf('%.15g', _x)),
	(_type VARCHAR, _x) AS _pg_decimal(_x::VARCHAR);

CREATE MACRO pg_round(_x) AS CASE WHEN typeof(_x) IN ('FLOAT', 'DOUBLE') THEN cast_to_type(round_even(_x::DOUBLE, 0), round(_x)) ELSE round(_x) END;

CREATE MACRO pg_to_hex(_x) AS lower(if(typeof(_x) = 'INTEGER', to_hex(_x::BIGINT & 4294967295), to_hex(_x::BIGINT)));

-- Strings

CREATE MACRO pg_substring(_text, _from) AS list_transform([(_text::VARCHAR, _from::BIGINT)], lambda _v: substring(_v[1], if(_v[2] < 1, 1, _v[2])))[1],
	(_text, _from, _count) AS list_transform([(_text::VARCHAR, _from::BIGINT, _count::BIGINT)], lambda _v: CASE
		WHEN _v[3] < 0 AND _v[1] || _v[2] IS NOT NULL THEN error('negative substring length not allowed')
		WHEN _v[2] < 1 THEN substring(_v[1], 1, if(_v[2] + _v[3] < 1, 0, _v[2] + _v[3] - 1))
		ELSE substring(_v[1], _v[2], _v[3]) END)[1];

-- _pg_any_length stands for length while types are inferred, because its argument may be bytea.
CREATE MACRO _pg_any_length(_x) AS length(_x::VARCHAR);

CREATE MACRO pg_reverse(_text) AS _pg_join(list_reverse(string_split(_text::VARCHAR, '')));

CREATE MACRO pg_string_to_array(_text, _delimiter) AS list_transform([(_text::VARCHAR, _delimiter::VARCHAR)], lambda _v: CASE
	WHEN _v[1] = '' THEN []
	WHEN _v[1] IS NOT NULL AND _v[2] = '' THEN [_v[1]]
	ELSE string_split(_v[1], coalesce(_v[2], '')) END)[1];

CREATE MACRO pg_split_part(_text, _delimiter, _n) AS list_transform([(_text::VARCHAR, _delimiter::VARCHAR, _n::BIGINT)], lambda _v: CASE
	WHEN _v[1] IS NULL OR _v[2] IS NULL OR _v[3] IS NULL THEN NULL
	WHEN _v[3] = 0 THEN error('field position must not be zero')
	WHEN _v[2] = '' THEN if(abs(_v[3]) = 1, _v[1], '')
	ELSE split_part(_v[1], _v[2], _v[3]) END)[1];

CREATE MACRO pg_quote_ident(_name) AS CASE
	WHEN regexp_full_match(_name::VARCHAR, '[a-z_][a-z0-9_]*') THEN _name::VARCHAR
	ELSE '"' || replace(_name::VARCHAR, '"', '""') || '"' END;

CREATE MACRO pg_quote_nullable(_x) AS coalesce(if(contains(_x::VARCHAR, '\'), 'E', '') || '''' || regexp_replace(_x::VARCHAR, '[''\\]', '\0\0', 'g') || '''', 'NULL');

CREATE MACRO pg_bytea(_x) AS CASE
	WHEN typeof(_x) = 'BLOB' THEN _x::BLOB
	WHEN regexp_full_match(_x::VARCHAR, '\\x([[:xdigit:]]{2})*') THEN from_hex(substring(_x::VARCHAR, 3))
	WHEN contains(_x::VARCHAR, '\') THEN error('a cast of text with backslashes to bytea needs the hex format, as in \x00ff')
	ELSE encode(_x::VARCHAR) END;

CREATE MACRO _pg_encoding(_format) AS error('the encoding "' || _format || '" is not supported; use hex or base64');

CREATE MACRO pg_decode(_text, _format) AS CASE lower(_format)
	WHEN 'hex' THEN from_hex(regexp_replace(_text, '\s', '', 'g'))
	WHEN 'base64' THEN from_base64(regexp_replace(_text, '\s', '', 'g'))
	ELSE _pg_encoding(_format) END;

CREATE MACRO pg_encode(_bytes, _format) AS CASE lower(_format)
	WHEN 'hex' THEN lower(hex(_bytes::BLOB))
	WHEN 'base64' THEN regexp_replace(base64(_bytes::BLOB), '(.{75}[^=])', '\1' || chr(10), 'g')
	ELSE _pg_encoding(_format) END;

-- JSON. The functions that these macros call are in jsonb.go.

CREATE MACRO pg_json_get(_x, _key) AS _pg_json_extract(_x::JSON, to_json(_key))::JSON;
CREATE MACRO pg_json_get_text(_x, _key) AS _pg_json_text(_pg_json_extract(_x::JSON, to_json(_key)));
CREATE MACRO pg_json_path(_x, _path) AS pg_json_get(_x, _path::VARCHAR[]);
CREATE MACRO pg_json_path_text(_x, _path) AS pg_json_get_text(_x, _path::VARCHAR[]);

CREATE MACRO pg_jsonb(_x) AS _pg_jsonb(_x::JSON)::JSON;
CREATE MACRO pg_jsonb_key(_x) AS _pg_jsonb_key(_x::JSON);
CREATE MACRO pg_jsonb_compare(_a, _b) AS _pg_jsonb_compare(_a::JSON, _b::JSON)::INTEGER;
CREATE MACRO pg_jsonb_contains(_a, _b) AS _pg_jsonb_contains(_a::JSON, _b::JSON)::BOOLEAN;
CREATE MACRO pg_jsonb_contained(_a, _b) AS pg_jsonb_contains(_b, _a);
CREATE MACRO pg_jsonb_exists(_x, _key) AS _pg_jsonb_exists(_x::JSON, _key::VARCHAR)::BOOLEAN;

CREATE MACRO _pg_existing(_x, _keys) AS CASE WHEN _x IS NOT NULL THEN [pg_jsonb_exists(_x, _k) FOR _k IN _keys::VARCHAR[]] END;
CREATE MACRO pg_jsonb_exists_any(_x, _keys) AS list_contains(_pg_existing(_x, _keys), true);
CREATE MACRO pg_jsonb_exists_all(_x, _keys) AS NOT list_contains(_pg_existing(_x, _keys), false);

CREATE MACRO pg_jsonb_concat(_a, _b) AS CASE
	WHEN 'VARCHAR' IN (typeof(_a), typeof(_b)) THEN error('|| of text and jsonb is not supported; cast both operands to text or to jsonb')
	ELSE _pg_jsonb_concat(_a::JSON, _b::JSON)::JSON END;

-- Arrays and times

CREATE MACRO pg_array_length(_list, _dimension) AS CASE WHEN _dimension = 1 THEN nullif(len(_list), 0) END;
CREATE MACRO pg_one_dimension(_list) AS
  CASE WHEN typeof(_list) LIKE '%][]' THEN error('cardinality of a multidimensional array is not supported; use cardinality(flatten(a))') ELSE _list END;
CREATE MACRO pg_json_array_length(_json) AS CAST(json_array_length(_json) AS BIGINT);

CREATE MACRO pg_array_to_string(_list, _separator) AS coalesce(array_to_string(_list, _separator), CASE WHEN _list IS NOT NULL AND _separator IS NOT NULL THEN '' END);

CREATE MACRO pg_date_part(_field, _x) AS CASE
	WHEN lower(_field) IN ('s', 'sec', 'secs', 'second', 'seconds') THEN date_part('microseconds', _x) / 1e6
	WHEN lower(_field) IN ('ms', 'msec', 'msecs', 'millisecond', 'milliseconds') THEN date_part('microseconds', _x) / 1e3
	ELSE date_part(_field, _x) END;

-- pg_elapsed subtracts timestamps with time zone. Its days have 24 hours.
CREATE MACRO pg_elapsed(_a, _b) AS timezone('UTC', _a::TIMESTAMPTZ) - timezone('UTC', _b::TIMESTAMPTZ);

-- _pg_offset returns the zone for an offset such as -3:30, with the given sign.
CREATE MACRO _pg_offset(_sign, _offset) AS 'GMT' || _sign || lpad(regexp_extract(_offset, '\d+'), 2, '0') || coalesce(regexp_extract_all(_offset, ':\d+')[1], ':00');

-- pg_time_zone translates offsets, which count west unless they are intervals. It rejects abbreviations, because DuckDB gives CET
-- daylight saving time.
CREATE MACRO pg_time_zone(_zone) AS CASE
	WHEN typeof(_zone) = 'INTERVAL' AND regexp_full_match(_zone::VARCHAR, '-?(0\d|1[0-5]):\d\d:00') THEN _pg_offset(if(_zone::VARCHAR LIKE '-%', '-', '+'), _zone::VARCHAR)
	WHEN regexp_full_match(_zone::VARCHAR, '(?i:utc|gmt)?[+-](0?\d|1[0-5])(:[0-5]\d)?') THEN _pg_offset(if(_zone::VARCHAR LIKE '%-%', '+', '-'), _zone::VARCHAR)
	WHEN regexp_matches(_zone::VARCHAR, '^(?i:utc|gmt|[a-z]{5,})$|/') OR _zone IS NULL THEN _zone::VARCHAR
	ELSE error('the time zone "' || _zone::VARCHAR || '" is not supported; use a name such as Europe/Berlin') END;

CREATE MACRO _pg_is_hour(_unit) AS lower(_unit) IN ('h', 'hr', 'hrs', 'hour', 'hours');

CREATE MACRO _pg_trunc_local(_unit, _x, _local, _zone) AS CASE
	WHEN _pg_is_hour(_unit) OR regexp_matches(_unit, '(?i)^(m$|s|mi[cn]|ms|us|millis)')
	THEN _x - to_microseconds(coalesce(epoch_us(_local) - epoch_us(date_trunc(_unit, _local)), 0))
	ELSE timezone(_zone, date_trunc(_unit, _local)) END;

-- pg_date_trunc keeps the offset of a time in a repeated hour.
CREATE MACRO pg_date_trunc(_unit, _x) AS CASE
	WHEN _pg_is_hour(_unit) THEN date_trunc('minute', _x) - to_minutes(coalesce(minute(_x), 0))
	ELSE date_trunc(_unit, _x) END,
	(_unit, _x, _zone) AS _pg_trunc_local(_unit, _x::TIMESTAMPTZ, timezone(pg_time_zone(_zone), _x::TIMESTAMPTZ), pg_time_zone(_zone));
