package lake

import (
	"regexp"
	"strconv"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// systemSample matches a clause that takes a share of the vectors, without a seed: DuckDB's default for a share.
var systemSample = regexp.MustCompile(
	`(?i)^(?:tablesample|using\s+sample)\s+(?:system\s*)?\(?\s*([0-9.]+)\s*(?:%|percent)` +
		`\s*\)?\s*(?:\(\s*system\s*\))?$`,
)

// sampleClauses returns the clause that samples each table of a statement directly, if there is one.
func sampleClauses(s syntax.Stmt) map[*syntax.TableRef]*syntax.Opaque {
	clauses := map[*syntax.TableRef]*syntax.Opaque{}
	for n := range syntax.All[syntax.Node](s) {
		if ref, isTable := n.(*syntax.TableRef); isTable && ref.Sample != nil {
			clauses[ref] = ref.Sample
		}
		if query, isSelect := n.(*syntax.Select); isSelect && query.Sample != nil && len(query.From) == 1 {
			if ref, isTable := query.From[0].(*syntax.TableRef); isTable {
				clauses[ref] = query.Sample
			}
		}
	}
	return clauses
}

// pushSample lets the nodes take the sample of a table, so that they skip the other rows. The clause, which may be nil,
// stays with 100 %, because it keeps join keys and cutoffs from the table.
func (t *table) pushSample(w *rewrite, clause *syntax.Opaque) {
	if clause == nil || !t.isStored() || t.info.Kind != wire.KindTable {
		return
	}
	match := systemSample.FindStringSubmatch(clause.Pos().Written())
	if match == nil {
		return
	}
	percent, err := strconv.ParseFloat(match[1], 64)
	if err != nil || percent <= 0 || percent >= 100 {
		return
	}
	t.sample = percent / 100
	for size := range syntax.All[*syntax.SampleSize](clause) {
		w.text.Replace(size.X, syntax.NewInt(100))
	}
}
