package duck

import (
	"encoding/json"
	"regexp"

	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// PlannedScans are the scans in the plan of a query, by table name. Each scan is represented by its Scan.Filters.
type PlannedScans map[string][][]*Expression

// PlanScans plans a query without running it. No other statement may be open. The result is nil for a PIVOT that takes
// its columns from the data, and after an error, which Prepare reports. Later statements have the same now().
func (c *Conn) PlanScans(query string) PlannedScans {
	if c.begin() != nil {
		return nil
	}
	s, err := c.Prepare(query)
	if err != nil {
		c.restartTransaction()
		return nil
	}
	defer s.Close()

	if s.kind == pivotKind {
		return nil
	}
	if planned := c.bindings.list(); len(planned) > 0 {
		return scansOf(planned)
	}
	return c.explainScans(s.text)
}

// explainScans is PlanScans for a query that DuckDB optimizes only when it starts, because it has a variable or now().
// text has passed Conn.bind.
func (c *Conn) explainScans(text string) PlannedScans {
	var prepared duckdb.PreparedStatement
	defer duckdb.DestroyPrepare(&prepared)
	if duckdb.Prepare(c.conn, "EXPLAIN (FORMAT json) "+text, &prepared) == duckdb.StateError {
		c.restartTransaction()
		return nil
	}

	var pending duckdb.PendingResult
	defer duckdb.DestroyPending(&pending)
	if duckdb.PendingPrepared(prepared, &pending) == duckdb.StateError {
		c.restartTransaction()
		return nil
	}
	planned := c.bindings.list()

	var result duckdb.Result
	defer duckdb.DestroyResult(&result)
	duckdb.ExecutePending(pending, &result) // frees the plan
	return scansOf(planned)
}

func scansOf(all []*binding) PlannedScans {
	scans := PlannedScans{}
	for _, b := range all {
		scans[b.source.name] = append(scans[b.source.name], b.filters)
	}
	return scans
}

// restartTransaction replaces a transaction that an error has aborted, so that the next statement reports its own
// error.
func (c *Conn) restartTransaction() {
	if !c.begun {
		return
	}
	_ = run(c.conn, "ROLLBACK") // the next statement reports these failures too
	c.begun = false
	_ = c.begin()
	for _, s := range c.sources {
		s.hasView = false
	}
}

// boundPlan returns the unoptimized plan of a validated SELECT as decoded JSON, or nil if it is unavailable, as for
// EXPLAIN and some PIVOTs. NaN and infinity become null.
func (c *Conn) boundPlan(text string) (plan any) {
	if c.defineViews() != nil {
		return nil
	}
	serialize := syntax.NewStatement("SELECT json_serialize_plan($1, optimize := false)", syntax.NewString(text))
	serialized := c.text(syntax.Format(serialize))
	if serialized == "" {
		c.restartTransaction()
	}
	if json.Unmarshal([]byte(serialized), &plan) != nil {
		_ = json.Unmarshal([]byte(stringOrNonFinite.ReplaceAllStringFunc(serialized, nullUnlessString)), &plan)
	}
	return plan
}

func nullUnlessString(token string) string {
	if token[0] == '"' {
		return token
	}
	return "null"
}

// stringOrNonFinite matches a JSON string, or a float constant that DuckDB writes although JSON does not allow it.
var stringOrNonFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?(?:NAN|Infinity)`)
