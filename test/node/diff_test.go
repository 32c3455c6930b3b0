package node_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// changesBetween returns the difference of two versions of t as text, sorted: "+3" for an added row.
func changesBetween(r *testnode.Node, from, to int64) string {
	r.T.Helper()
	diff, err := r.Client.Diff(r.T.Context(), "t", expr.At{Version: from}, expr.At{Version: to})
	if err != nil {
		r.T.Fatal(err)
	}
	var all []string
	marks := map[string]int64{}
	for batch, err := range diff.Batches() {
		if err != nil {
			r.T.Fatal(err)
		}
		for i := range int(batch.NumRows()) {
			marks[batch.Column(0).ValueStr(i)]++
			all = append(all, batch.Column(0).ValueStr(i)+batch.Column(1).ValueStr(i))
		}
	}
	if removed, added, err := diff.Count(); err != nil || removed != marks["-"] || added != marks["+"] {
		r.T.Errorf("from %d to %d: %d removed and %d added, %v; want %v", from, to, removed, added, err, marks)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// TestDiffVersions compares versions between appends, updates, deletes, merges and a rollback. Rows that a merge has
// moved are no difference.
func TestDiffVersions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	appendRows(r, 0, 100)
	first := r.VersionOf("t")
	firstRow(r, "DELETE FROM t WHERE x = 3 OR x BETWEEN 10 AND 19")
	deleted := r.VersionOf("t")
	firstRow(r, "UPDATE t SET x = -x WHERE x IN (42, 43)")
	updated := r.VersionOf("t")
	firstRow(r, "INSERT INTO t VALUES (7), (1000)")
	table := r.Table()
	done, err := r.Merger().Run(t.Context(), &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}})
	if err != nil || done.Version == 0 {
		t.Fatalf("the merge ended with %+v, %v", done, err)
	}
	merged := r.VersionOf("t")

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
		if got := changesBetween(r, c.from, c.to); got != strings.Join(want, " ") {
			t.Errorf("from %d to %d: %s; want %s", c.from, c.to, got, c.want)
		}
	}

	if _, err := r.Client.RollbackTable(t.Context(), "t", expr.At{Version: first}); err != nil {
		t.Fatal(err)
	}
	if got := changesBetween(r, first, r.VersionOf("t")); got != "" {
		t.Errorf("after a rollback the difference is %s; want none", got)
	}
	_, err = r.Client.AlterTable(t.Context(), wire.AlterTable{
		Name: "t",
		Add:  &schema.Field{Name: "note", Type: arrow.BinaryTypes.String, Nullable: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := changesBetween(r, first, r.VersionOf("t")); got != "" {
		t.Errorf("with a new column the difference is %s; want none", got)
	}
	if _, err := r.Client.Diff(t.Context(), "t", expr.At{Version: 9999}, expr.At{}); err == nil {
		t.Error("a version that does not exist can be compared")
	}
}
