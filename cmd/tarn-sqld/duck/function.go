package duck

import (
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// builtinFunction describes all overloads of a function that is not a plain scalar function.
type builtinFunction struct {
	Aggregate bool   `json:"aggregate"`
	Volatile  bool   `json:"volatile"`
	Macro     string `json:"macro"` // the definitions
}

// lazyFunctions returns a function that lists DuckDB's aggregates, volatile functions and macros on first use, by name
// in lower case. The list is nil after an error.
func (d *DB) lazyFunctions() func() map[string]builtinFunction {
	return sync.OnceValue(func() (all map[string]builtinFunction) {
		_ = json.Unmarshal([]byte((&Conn{conn: d.catalog}).text(`
			SELECT json_group_object(name, {aggregate: aggregate, volatile: volatile, macro: macro}) FROM (
				SELECT lower(function_name) AS name, bool_or(function_type = 'aggregate') AS aggregate,
					bool_or(stability = 'VOLATILE') AS volatile, string_agg(macro_definition, ' ') AS macro
				FROM duckdb_functions()
				WHERE function_type IN ('aggregate', 'macro') OR stability = 'VOLATILE' GROUP BY 1)`)), &all)
		return all
	})
}

// Function reports whether a function, or a function that it calls as a macro, is an aggregate, and whether it is
// volatile, such as random, or returns several rows, such as unnest.
func (c *Conn) Function(name string) (aggregate, volatile bool) {
	all := c.db.functions()
	seen := map[string]bool{}
	for todo := []string{ident.Fold(name)}; len(todo) > 0; todo = todo[1:] {
		name := todo[0]
		if seen[name] {
			continue
		}
		seen[name] = true
		aggregate = aggregate || all[name].Aggregate
		volatile = volatile || all[name].Volatile || name == "unnest" || name == "unlist" || all == nil

		todo = append(todo, syntax.CalledNames(all[name].Macro+" "+c.macros[name])...)
	}
	return aggregate, volatile
}

// Now returns the value of now() for all later statements, or the zero time after an error.
func (c *Conn) Now() time.Time {
	if c.begin() != nil {
		return time.Time{}
	}
	micros, err := strconv.ParseInt(c.text("SELECT CAST(epoch_us(now()) AS VARCHAR)"), 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMicro(micros)
}
