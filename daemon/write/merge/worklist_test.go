package merge

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// testCatalog is a catalog with one disk, whose segments have no files.
type testCatalog struct {
	*catalog.State
	t *testing.T
}

// newTestCatalog returns a catalog with the empty table t.
func newTestCatalog(t *testing.T) *testCatalog {
	c := &testCatalog{catalog.NewState(), t}
	c.apply(
		&catalog.RegisterNode{
			Node:  "n",
			Name:  "n",
			Disks: []topology.DiskFacts{{ID: "d", Tier: "hot", Bytes: 1 << 40}},
		},
		&catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d"}},
		&catalog.OpenEpoch{Node: "n"},
		&catalog.CreateTable{CreateTable: wire.CreateTable{
			Name:        "t",
			Fields:      []schema.Field{{Name: "p", Type: arrow.PrimitiveTypes.Int64}},
			PartitionBy: []string{"p"},
		}},
	)
	return c
}

func (c *testCatalog) apply(changes ...catalog.Change) {
	for _, change := range changes {
		var r catalog.Result
		c.State, r = c.Apply(
			catalog.Command{Time: time.Unix(int64(c.Index()), 0), Change: change}.ByNode(), c.Index()+1,
		)
		if r.Err != nil {
			c.t.Fatal(r.Err)
		}
	}
}

// commit adds a segment that replaces the inputs.
func (c *testCatalog) commit(table *catalog.Snapshot, part Part, bytes int64, level int) {
	id := base.NewSegmentID(1, uint32(c.Index()))
	commit := &catalog.CommitSegments{
		Txn: id.String(), Epoch: 1, Table: table.ID, SchemaID: table.Schema.ID,
		Segments: []catalog.Segment{{
			ID:        id,
			SchemaID:  table.Schema.ID,
			Partition: part.Values,
			Rows:      1,
			Bytes:     bytes,
			Level:     level,
		}},
		Stripes: []topology.NewStripe{{
			Stripe: topology.Stripe{ID: id, Group: 1, Data: []topology.Shard{{Segment: id, Bytes: bytes}}},
			Placed: []string{"d"},
		}},
	}
	for _, seg := range part.Inputs {
		commit.Remove = append(commit.Remove, seg.ID)
	}
	c.apply(commit)
}

// TestWorklistAgainstSweep expects the same jobs and backlog from the worklist as from all segments.
func TestWorklistAgainstSweep(t *testing.T) {
	c := newTestCatalog(t)
	r := rand.New(rand.NewPCG(1, 1))
	list := newWorklist(DefaultTarget, 0, FinalLevel)
	merges := 0
	for step := range 1800 {
		table := c.Tables()[r.IntN(len(c.Tables()))]
		switch job := list.policy.Next(table, 0, FinalLevel); {
		case step == 1000:
			c.apply(&catalog.CloneTable{Name: "t", As: "u"})
		case step%500 == 0:
			c.apply(&catalog.ExpireEarly{Before: c.Time()}, &catalog.DropTable{Name: table.Name})
			list.tables(c.State)
			c.apply(&catalog.UndropTable{Name: table.Name})
		case step%500 == 400:
			c.apply(&catalog.RollbackTable{Name: table.Name, To: table.Version - 30})
		case job != nil && r.IntN(4) == 0:
			c.commit(table, job.Parts[0], job.Bytes(), job.Tier+1)
			merges++
		default:
			c.commit(
				table,
				Part{Values: []schema.PartitionValue{{Text: fmt.Sprint(r.IntN(12))}}},
				[]int64{100, 100, 1 << 20, DefaultTarget}[r.IntN(4)],
				0,
			)
		}
		if r.IntN(3) > 0 {
			continue
		}

		listed := list.tables(c.State)
		want := nextJobs(list.policy, c.Tables())
		if got := nextJobs(list.policy, listed); !reflect.DeepEqual(got, want) || len(listed) != len(want) {
			t.Fatalf("step %d: %d tables with the jobs %v; want %v", step, len(listed), got, want)
		}
	}
	if merges < 50 {
		t.Errorf("only %d merges", merges)
	}
}

func nextJobs(p Policy, tables []*catalog.Snapshot) map[string]any {
	jobs := map[string]any{}
	for _, t := range tables {
		if job := p.Next(t, 0, FinalLevel); job != nil {
			jobs[t.Name] = []any{job.Parts, p.Backlog(t)}
		}
	}
	return jobs
}
