package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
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

// MayBeUser reports whether a token names one of the UserFunctions, or else a column with such a name.
func MayBeUser(t syntax.Token) bool { return slices.Contains(UserFunctions, strings.ToLower(t.Name())) }

// Cacheable is a query whose result is determined by its parameters, the session's settings and the current versions of
// its inputs. It is immutable.
type Cacheable struct {
	Text   string   // without surrounding spaces, comments and semicolons
	Inputs []string // the names of tables and views
}

// CacheableOf returns a query as a Cacheable, or nil if it is not deterministic, or reads an old version, a system
// table or another database.
func CacheableOf(query syntax.Statement) *Cacheable {
	if !IsDeterministic(query) {
		return nil
	}
	c := &Cacheable{Text: query.String()}
	for _, t := range query.Tables() {
		if t.Database != "" || t.TimeTravel != nil || wire.IsSystemTable(wire.JoinName(t.Schema, t.Name)) {
			return nil
		}
		c.Inputs = append(c.Inputs, wire.JoinName(t.Schema, t.Name))
	}
	return c
}

// IsDeterministic reports whether a query's result depends only on its text and parameters, the session's settings, and
// the tables and views that it names. In doubt it returns false.
func IsDeterministic(query syntax.Statement) bool {
	if !query.IsQuery() || query.Is(0, "explain") {
		return false
	}
	for i, t := range query.Tokens {
		if isVolatile(query, i) || MayBeUser(t) {
			return false
		}
	}
	return true
}

// isVolatile reports whether token i starts a volatile function, a sample or a catalog query.
func isVolatile(s syntax.Statement, i int) bool {
	name := strings.ToLower(s.Tokens[i].Name())
	_, isTime := timeFunctions[name]
	switch name {
	case "":
		return false
	case "tablesample":
		return true
	case "sample":
		return s.Is(i-1, "using")
	case "show", "describe", "desc", "summarize":
		return i == 0 || s.IsSymbol(i-1, "(") || (s.IsSymbol(i-1, ")") && name != "desc") || s.Is(i+1, "tables")
	}
	if !s.IsSymbol(i+1, "(") {
		return isTime && clocks[upper(name)]
	}
	return isTime || volatileFunctions[upper(name)] || strings.HasPrefix(name, "duckdb_") ||
		strings.HasPrefix(name, "pragma_")
}
