package lake

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// describe returns the EXPLAIN text that shows the fragments, and each table's scan on the nodes with its pushed-down
// filter. notes say why DuckDB joins tables, and inOrder that joins keep their written order.
func describe(tables map[int64]*table, notes []string, inOrder bool) string {
	var lines []string
	for _, t := range tables {
		if f := t.fragment; f != nil {
			lines = append(lines, fmt.Sprintf("  %s: %s", f.Name, strings.Join(f.Plan, "\n    ")))
		}
		if !t.read {
			continue
		}
		line := fmt.Sprintf("  %s, version %d: ", t.info.Name, t.info.Version)
		if t.info.Restricted {
			line += "its statistics are hidden"
		} else if t.filter == nil {
			line += fault.Count(t.rows, "row")
		} else {
			if !t.exact {
				line += "at most "
			}
			line += fmt.Sprintf("%d of %s, with %s", t.rows, fault.Count(t.info.Rows, "row"), t.filter)
		}
		if len(t.partners) > 0 {
			line += "; fewer if a join needs few values of " + strings.Join(t.partnerColumns(), ", ")
		}
		lines = append(lines, line)
	}

	slices.Sort(lines)
	head := "tarn-sqld runs this statement in DuckDB " + duck.Version()
	if len(lines) > 0 {
		head += ". TARN_SCAN is a scan by the nodes:"
	}

	lines = append(lines, notes...)
	if inOrder {
		lines = append(lines, "The tables are joined in the order of the statement.")
	}
	return strings.Join(append([]string{head}, lines...), "\n")
}

// joinNotes returns the EXPLAIN lines about the joins that DuckDB does.
func (a *Answer) joinNotes(plans []planNode) []string {
	switch {
	case a.planner != nil && len(a.planner.Notes) > 0:
		return a.planner.Notes
	case hasJoin(plans):
		return []string{"DuckDB does the joins, on one node."}
	}
	return nil
}

func hasJoin(plans []planNode) bool {
	return slices.ContainsFunc(plans, func(n planNode) bool { return n.Join != "" || hasJoin(n.Children) })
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
