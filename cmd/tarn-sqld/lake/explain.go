package lake

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// describe returns the EXPLAIN text that shows the fragments, and each table's scan on the nodes with its pushed-down
// filter.
func (a *Answer) describe(found *analysis) string {
	var lines []string
	for _, t := range a.relations.tables {
		if f := t.fragment; f != nil {
			name := strings.TrimPrefix(f.Name, "@")
			lines = append(lines, fmt.Sprintf("  %s: %s", name, strings.Join(f.Plan, "\n    ")))
		}
		if t.read {
			lines = append(lines, t.describeScan(found))
		}
	}

	slices.Sort(lines)
	head := "tarn-sqld runs this statement in DuckDB " + duck.Version()
	if len(lines) > 0 {
		head += ". TARN_SCAN is a scan by the nodes:"
	}

	switch {
	case a.planner != nil && len(a.planner.Notes) > 0:
		lines = append(lines, a.planner.Notes...)
	case found.hasJoin && !a.relations.isPushed():
		lines = append(lines, "DuckDB does the joins, on one node.")
	}
	return strings.Join(slices.Concat([]string{head}, lines, a.notes), "\n")
}

func (t *table) describeScan(found *analysis) string {
	line := fmt.Sprintf("  %s, version %d: ", t.info.Name, t.info.Version)
	switch {
	case t.info.Restricted:
		line += "its statistics are hidden"
	case len(t.conditions) == 0:
		line += fault.Count(t.rows, "row")
	default:
		if t.counted < len(t.conditions) {
			line += "at most "
		}
		line += fmt.Sprintf("%d of %s, with %s", t.rows, fault.Count(t.info.Rows, "row"), expr.AllOf(t.conditions))
	}

	if columns := t.joinColumns(found.constraints); len(columns) > 0 {
		line += "; fewer if a join needs few values of " + strings.Join(columns, ", ")
	}
	if t.cutoff != nil {
		return line + "; the limit needs only " + t.cutoff.String()
	}
	for _, n := range found.topNs {
		if n.key.table == t {
			line += "; fewer if the first rows by " + n.key.name() + " reach the limit"
		}
	}
	return line
}

// joinColumns returns the distinct names of the columns that join keys can filter.
func (t *table) joinColumns(constraints []keyConstraint) []string {
	var names []string
	for _, c := range constraints {
		if c.rows.table == t && c.isUsable() {
			names = append(names, c.rows.name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// takePlan returns the extra first row of an EXPLAIN result, which describes the scans on the nodes.
func (a *Answer) takePlan() arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, a.schema)
	defer b.Release()
	for i := range a.schema.NumFields() {
		text := "tarn"
		if i > 0 {
			text = a.plan
		}
		b.Field(i).(*array.StringBuilder).Append(text)
	}
	a.plan = ""
	return b.NewRecordBatch()
}
