package replica

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

// TestCommitsShareAnEntry: each commit of a shared entry has its own result and author.
func TestCommitsShareAnEntry(t *testing.T) {
	c, err := Open(Config{
		Dir:       t.TempDir(),
		Node:      "n",
		Cluster:   "c",
		Bootstrap: true,
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var opened catalog.Result
	for _, cmd := range append(oneDisk(), createTable("a"), createTable("b"), createTable("c"), openEpoch("storage")) {
		opened, err = c.Change(auth.AsNode(t.Context()), cmd)
		if err != nil {
			t.Fatal(err)
		}
	}

	var all []*queuedCommit
	for i, table := range c.View().Tables() {
		commit := catalog.BatchedCommit{
			Commit: *smallCommit(commitOf(opened.Epoch, table, uint32(i+1))),
			By:     []audit.Caller{{Name: table.Name}},
		}
		all = append(all, &queuedCommit{BatchedCommit: commit, done: make(chan struct{})})
		c.commits.add(all[i])
	}
	all[1].Commit.Remove = []catalog.SegmentID{99}
	c.proposeQueued()

	for i, table := range c.View().Tables() {
		r := all[i].result
		committed := i != 1
		if all[i].err != nil || r.Index != all[0].result.Index || (r.Err == nil) != committed ||
			(table.Commit.By == table.Name) != committed {
			t.Errorf("table %s: %+v, %v, commit %+v; want committed: %v",
				table.Name, r, all[i].err, table.Commit, committed)
		}
	}
}

// TestCommitsOfOneTableHaveSeparateEntries: in one entry, the table's history would show them as one transaction.
func TestCommitsOfOneTableHaveSeparateEntries(t *testing.T) {
	var q commitQueue
	var all []*queuedCommit
	for i, table := range []catalog.TableID{1, 1, 2, 1} {
		all = append(all, &queuedCommit{BatchedCommit: catalog.BatchedCommit{Commit: catalog.CommitSegments{
			Table: table,
		}}})
		q.add(all[i])
	}
	for i, want := range [][]*queuedCommit{{all[0], all[2]}, {all[1]}, {all[3]}, nil} {
		if got := q.take(); !slices.Equal(got, want) {
			t.Errorf("entry %d has the commits %v; want %v", i, got, want)
		}
	}
}
