package daemon

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema"
)

// changes returns the difference of two versions of t as text, sorted: "+3" for an added row.
func (r *testNode) changes(from, to int64) string {
	r.t.Helper()
	diff, err := r.c.Diff(r.t.Context(), "t", expr.At{Version: from}, expr.At{Version: to})
	if err != nil {
		r.t.Fatal(err)
	}
	var all []string
	marks := map[string]int64{}
	for batch, err := range diff.Batches() {
		if err != nil {
			r.t.Fatal(err)
		}
		for i := range int(batch.NumRows()) {
			marks[batch.Column(0).ValueStr(i)]++
			all = append(all, batch.Column(0).ValueStr(i)+batch.Column(1).ValueStr(i))
		}
	}
	if removed, added, err := diff.Count(); err != nil || removed != marks["-"] || added != marks["+"] {
		r.t.Errorf("from %d to %d: %d removed and %d added, %v; want %v", from, to, removed, added, err, marks)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// TestDiffVersions compares versions between appends, updates, deletes, merges and a rollback. Rows that a merge has moved
// are no difference.
func TestDiffVersions(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	makeTable(t, r.c)
	r.append(0, 100)
	first := r.versionOf("t")
	r.count("DELETE FROM t WHERE x = 3 OR x BETWEEN 10 AND 19")
	deleted := r.versionOf("t")
	r.count("UPDATE t SET x = -x WHERE x IN (42, 43)")
	updated := r.versionOf("t")
	r.count("INSERT INTO t VALUES (7), (1000)")
	table := r.table()
	if done, err := r.merger().Run(t.Context(), &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}); err != nil || done.Version == 0 {
		t.Fatalf("the merge ended with %+v, %v", done, err)
	}
	merged := r.versionOf("t")

	gone := "-10 -11 -12 -13 -14 -15 -16 -17 -18 -19 -3"
	for _, c := range []struct {
		from, to int64
		want     string
	}{
		{first, first, ""},
		{first, deleted, gone},
		{deleted, first, strings.ReplaceAll(gone, "-", "+")},
		{deleted, updated, "+-42 +-43 -42 -43"},
		{updated, merged, "+1000 +7"},
		{first, merged, "+-42 +-43 +1000 +7 " + gone + " -42 -43"},
	} {
		want := strings.Fields(c.want)
		slices.Sort(want)
		if got := r.changes(c.from, c.to); got != strings.Join(want, " ") {
			t.Errorf("from %d to %d: %s; want %s", c.from, c.to, got, c.want)
		}
	}

	if _, err := r.c.RollbackTable(t.Context(), "t", expr.At{Version: first}); err != nil {
		t.Fatal(err)
	}
	if got := r.changes(first, r.versionOf("t")); got != "" {
		t.Errorf("after a rollback the difference is %s; want none", got)
	}
	if _, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Add: &schema.Field{Name: "note", Type: arrow.BinaryTypes.String, Nullable: true}}); err != nil {
		t.Fatal(err)
	}
	if got := r.changes(first, r.versionOf("t")); got != "" {
		t.Errorf("with a new column the difference is %s; want none", got)
	}
	if _, err := r.c.Diff(t.Context(), "t", expr.At{Version: 9999}, expr.At{}); err == nil {
		t.Error("a version that does not exist can be compared")
	}
}
