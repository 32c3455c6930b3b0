package mvcc

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/test/kit"
)

func TestStepsHaveTheRowsOfTheirCommits(t *testing.T) {
	h := threeVersions()
	commits := []Commit{
		{Version: 1, TotalRows: 10},
		{Version: 2, Segments: 1, TotalRows: 15},
		{Version: 3, Deleted: 4, TotalRows: 11, TotalDeleted: 4},
	}
	steps, _ := StepsAfter(commits, 1, AnyChange)
	FindRows(steps, h.Entries())

	kit.WantEqual(t, "the changes of the append", steps[0].Changes, Appends)
	kit.WantEqual(t, "the changes of the delete", steps[1].Changes, Deletions)
	if gained := steps[0].Gained; len(gained) != 1 || gained[0].ID != 2 || steps[0].Lost != nil {
		t.Errorf("the append has gained %v and lost %v; want only segment 2", gained, steps[0].Lost)
	}
	if lost := steps[1].Lost; len(lost) != 1 || lost[0].ID != 1 || lost[0].Except.Deleted.Rows != 4 {
		t.Errorf("the delete has lost %v; want segment 1, except what remains of it", lost)
	}
}

func TestStepOverExpiredVersions(t *testing.T) {
	first := Commit{Version: 3, TotalRows: 10, TotalDeleted: 2, LastDerived: 3}
	for name, test := range map[string]struct {
		rows, deleted int64
		lastDerived   base.Version
		want          RowChanges
	}{
		"merges":  {10, 2, 3, 0},
		"appends": {11, 2, 3, Appends},
		"deletes": {9, 3, 3, Deletions},
		"updates": {10, 3, 5, AnyChange},
	} {
		last := Commit{
			Version:      9,
			Operation:    OperationMerge,
			TotalRows:    test.rows,
			TotalDeleted: test.deleted,
			LastDerived:  test.lastDerived,
		}
		kit.WantEqual(t, name, (&Step{From: &first, To: &last}).changes(), test.want)
		if !MayHaveChanged([]Commit{first, last}, 3, Deletions) {
			t.Errorf("%s: the catalog accepts a validation from before expired versions", name)
		}
	}
	if _, ok := StepsAfter([]Commit{first}, 2, AnyChange); ok {
		t.Error("got the steps after a version older than the history")
	}
}
