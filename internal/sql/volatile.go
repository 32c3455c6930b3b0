package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// volatileFunctions depend on the time, on chance, on the state of the process or on the catalog, or have side effects.
// TestVolatileFunctions in package duck compares the list with DuckDB's.
var volatileFunctions = syntax.WordSet(`AGE AGO PG_CONF_LOAD_TIME PG_POSTMASTER_START_TIME
	RANDOM SETSEED RESERVOIR_QUANTILE UUID UUIDV4 UUIDV7 GEN_RANDOM_UUID
	CURRENT_QUERY TXID_CURRENT GETVARIABLE STATS VECTOR_TYPE PG_SLEEP SLEEP_MS
	FORMAT_TYPE PG_GET_CONSTRAINTDEF PG_GET_VIEWDEF`)

// UserFunctions return the caller's name. They need no parentheses.
var UserFunctions = []string{"current_user", "current_role", "session_user", "user"}

// Cacheable is a query whose result is determined by its parameters, the session's settings and the current versions of
// its inputs. It is immutable.
type Cacheable struct {
	Text   string   // without surrounding spaces, comments and semicolons
	Inputs []string // the names of tables and views
}

// CacheableOf returns a query as a Cacheable, or nil if it is not deterministic, or reads an old version, a system
// table or another database. The tree must be as it was parsed.
func CacheableOf(query syntax.Stmt) *Cacheable {
	if !IsDeterministic(query) {
		return nil
	}
	c := &Cacheable{Text: query.Pos().Written()}
	for _, t := range syntax.Tables(query) {
		if t.Database() != "" || t.AsOf != nil || naming.IsSystemTable(sourceName(t)) {
			return nil
		}
		c.Inputs = append(c.Inputs, sourceName(t))
	}
	return c
}

// IsDeterministic reports whether a query's result depends only on its text and parameters, the session's settings, and
// the tables and views that it names. In doubt it returns false.
func IsDeterministic(query syntax.Stmt) bool {
	_, ok := query.(*syntax.Query)
	syntax.Inspect(query, func(n syntax.Node) bool {
		ok = ok && !isVolatile(n)
		return ok
	})
	return ok
}

// isVolatile reports whether a node may be a volatile function, a sample, a catalog query or a change of rows.
func isVolatile(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.ColumnRef:
		return slices.ContainsFunc(syntax.Names(n.Path), mayBeValueFunction)
	case *syntax.Verbatim:
		return slices.ContainsFunc(n.Names(), mayBeValueFunction)
	case *syntax.Call:
		return isVolatileFunction(n.Name.Last().Name) || slices.ContainsFunc(syntax.Names(n.Name), mayBeValueFunction)
	case *syntax.Opaque:
		return n.Kind == syntax.OpaqueSample
	case *syntax.Describe, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge, *syntax.Utility:
		return true
	}
	return false
}

// mayBeValueFunction reports whether a name is that of a function without parentheses, such as current_date or user.
func mayBeValueFunction(name string) bool {
	return clocks[upper(name)] || slices.Contains(UserFunctions, strings.ToLower(name))
}

func isVolatileFunction(name string) bool {
	name = ident.Fold(name)
	_, isTime := timeFunctions[name]
	readsCatalog := strings.HasPrefix(name, "duckdb_") || strings.HasPrefix(name, "pragma_")
	return isTime || readsCatalog || volatileFunctions[upper(name)]
}
