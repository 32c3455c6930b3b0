package duck

// DuckDB asks its replacement scans for each table that its catalog lacks. Tarn's finds the connection by a setting,
// and the table among those of the connection:
//
//	FROM orders o   ──▶   FROM tarn_scan(4711, 1) o
//
// So a statement usually leaves nothing in the catalog, and its session can be reused.

/*
#include "api_v2.h"

void tarnResolve(handle, handle, handle *);
*/
import "C"

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// sessionSetting has the id of a session.
const sessionSetting = "tarn_session"

var sessionOption = staticText(sessionSetting)

// registerTableNames registers the replacement scan and its setting.
func registerTableNames(extension, factory C.handle, err *C.handle) bool {
	var option, bigint, zero, scan C.handle
	defer C.duckdb_v2_custom_option_destroy(&option)
	defer C.duckdb_v2_logical_type_destroy(&bigint)
	defer C.duckdb_v2_value_destroy(&zero)
	defer C.duckdb_v2_replacement_scan_destroy(&scan)
	return C.duckdb_v2_factory_create_type_from_text(factory, &bigintName, &bigint, err) == 0 &&
		C.duckdb_v2_value_create_bigint(factory, 0, &zero, err) == 0 &&
		C.duckdb_v2_custom_option_create(factory, &option, err) == 0 &&
		C.duckdb_v2_custom_option_set_name(option, &sessionOption, err) == 0 &&
		C.duckdb_v2_custom_option_set_type(option, bigint, err) == 0 &&
		C.duckdb_v2_custom_option_set_default_value(option, zero, err) == 0 &&
		C.duckdb_v2_extension_register_custom_option(extension, option, err) == 0 &&
		C.duckdb_v2_replacement_scan_create(factory, &scan, err) == 0 &&
		C.duckdb_v2_replacement_scan_set_callback(scan, C.tarnResolve, err) == 0 &&
		C.duckdb_v2_extension_register_replacement_scan(extension, scan, err) == 0
}

//export tarnResolve
func tarnResolve(info, context C.handle, err *C.handle) {
	runCallback(err, func() error {
		c, found := openConns.Load(sessionID(context))
		if !found {
			return nil
		}
		if s := c.(*Conn).sourceNamed(requestedPath(info)); s != nil {
			replaceByScan(info, context, s.number, s.conn.bindings.references.Add(1))
		}
		return nil
	})
}

func sessionID(context C.handle) int64 {
	var config, value C.handle
	defer C.duckdb_v2_value_destroy(&value)
	var scope C.int
	var id C.int64_t
	must(C.duckdb_v2_context_get_config(context, &config, nil))
	must(C.duckdb_v2_config_get_option_value(config, &sessionOption, &value, &scope, nil))
	must(C.duckdb_v2_value_get_bigint(value, &id, nil))
	return int64(id)
}

// requestedPath returns the parts of the qualified name that DuckDB has not found.
func requestedPath(info C.handle) []string {
	var name C.handle
	defer C.duckdb_v2_qname_destroy(&name)
	var count C.uint64_t
	must(C.duckdb_v2_replacement_scan_get_name(info, &name, nil))
	must(C.duckdb_v2_qname_get_part_count(name, &count, nil))

	path := make([]string, count)
	for i := range path {
		var part C.str
		must(C.duckdb_v2_qname_get_part(name, C.uint64_t(i), &part, nil))
		path[i] = goText(part)
	}
	return path
}

func replaceByScan(info, context C.handle, arguments ...int64) {
	var factory, name C.handle
	defer C.duckdb_v2_qname_destroy(&name)
	must(C.duckdb_v2_context_get_factory(context, &factory, nil))
	must(C.duckdb_v2_qname_create(&scanFunction, 1, &name, nil))
	must(C.duckdb_v2_replacement_scan_set_function_name(info, name, nil))
	for _, argument := range arguments {
		var value C.handle
		defer C.duckdb_v2_value_destroy(&value)
		must(C.duckdb_v2_value_create_bigint(factory, C.int64_t(argument), &value, nil))
		must(C.duckdb_v2_replacement_scan_add_argument(info, value, nil))
	}
}

// sourceNamed returns the table with a name, which may have the qualifiers of a temporary view, or nil.
func (c *Conn) sourceNamed(path []string) *source {
	if len(path) == 0 {
		return nil
	}
	last := len(path) - 1
	switch ident.Fold(strings.Join(path[:last], ".")) {
	case "", "main", "temp", "temp.main":
		return c.byName[objectNamed(view, path[last])]
	}
	return nil
}

// defineViews creates a temporary view for each table that the replacement scan cannot serve.
func (c *Conn) defineViews() error {
	for _, s := range c.sources {
		if s.hasView || (!c.readsCatalog && !isClaimed(s.name)) {
			continue
		}
		c.altered = true
		if err := run(c.conn, syntax.Format(syntax.NewTempView(s.name, nil, s.query()))); err != nil {
			return err
		}
		s.hasView = true
	}
	return nil
}

// claimedPrefixes start the names of DuckDB's own views, and the suffixes of the files that its own replacement scans
// read. The allow list depends on the former: it accepts the name of any table. See TestTablesHideBuiltins.
var claimedPrefixes = []string{
	"duckdb", "pg_", "pragma_", "sqlite_",
	"csv", "tsv", "json", "ndjson", "geojson", "parquet", "db", "ddb",
}

// isClaimed reports whether DuckDB may resolve a name by itself, before it asks Tarn's replacement scan.
func isClaimed(name string) bool {
	name = "." + ident.Fold(name)
	return slices.ContainsFunc(claimedPrefixes, func(prefix string) bool { return strings.Contains(name, "."+prefix) })
}

// describesTables reports whether a built-in object may read DuckDB's catalog.
func describesTables(o object) bool {
	return o.kind == view || strings.HasPrefix(o.name, "duckdb_") || strings.HasPrefix(o.name, "pragma_")
}

// namesSchema reports whether a column reference may start with the catalog or schema of a view, as main.t.id does.
func namesSchema(path []string) bool {
	return len(path) > 1 && (ident.Equal(path[0], "main") || ident.Equal(path[0], "temp"))
}
