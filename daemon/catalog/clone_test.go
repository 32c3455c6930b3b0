package catalog

import (
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
)

func clone(name, as string, at Version) Command {
	return Command{Change: &CloneTable{Name: name, As: as, At: at}}
}

// TestCloneOfOldColumns clones a version before columns were renamed, added and widened. The clone has the columns of
// then, and its own changes go on from there.
func TestCloneOfOldColumns(t *testing.T) {
	w := newWorld(t)
	e := w.must(openEpoch("storage")).Epoch
	cmd := createTable("t")
	cmd.Change.(*CreateTable).Options.Lookup = []string{"id", "price"}
	before := w.must(commitOf(e, w.must(cmd).Table, 1)).Table
	w.must(Command{Change: &AlterTable{Name: "t", Rename: &wire.Rename{From: "price", To: "cost"}}})
	w.must(Command{Change: &AlterTable{
		Name: "t",
		Add:  &schema.Field{Name: "note", Type: arrow.BinaryTypes.String, Nullable: true},
	}})
	w.must(Command{Change: &AlterTable{Name: "t", Options: &wire.TableOptions{Text: []string{"note"}}}})

	c := w.must(clone("t", "c", before.Version)).Table
	if !slices.Equal(c.Schema.Names(), before.Schema.Names()) ||
		!slices.Equal(c.Options.Lookup, []string{"id", "price"}) || c.Options.Text != nil {
		t.Errorf("the clone has the columns %v and options %+v; want those of version %d",
			c.Schema.Names(), c.Options, before.Version)
	}
	if c.Commit.Operation != "clone" || c.Commit.Detail != "of t at version 2" || c.Commit.TotalRows != 10 ||
		c.Version != 3 {
		t.Errorf("the commit is %+v", c.Commit)
	}

	c = w.must(Command{Change: &AlterTable{
		Name: "c",
		Add:  &schema.Field{Name: "own", Type: arrow.PrimitiveTypes.Int8, Nullable: true},
	}}).Table
	if f := c.Schema.Fields[3]; f.ID <= 4 {
		t.Errorf("the new column has the field id %d, which t uses", f.ID)
	}
	if again := reencoded(t, w.s); len(again.Tables()) != 2 {
		t.Errorf("%d tables after a restart; want 2", len(again.Tables()))
	}
}

// TestCloneRefuses: a clone needs a free name and a version that is kept.
func TestCloneRefuses(t *testing.T) {
	w := newWorld(t)
	w.must(createTable("t"))
	w.refuse(clone("t", "t", 1), fault.TableExists)
	w.refuse(clone("t", "no/name", 1), fault.InvalidArgument)
	w.refuse(clone("t", "c", 2), fault.VersionNotFound)
	w.refuse(clone("nosuch", "c", 1), fault.TableNotFound)
}

// TestFilesOfClonesStay drops a table and its clone, one after the other. The files go with the last one.
func TestFilesOfClonesStay(t *testing.T) {
	w := newWorld(t)
	e := w.must(openEpoch("storage")).Epoch
	table := w.must(commitOf(e, w.must(createTable("t")).Table, 1)).Table
	w.must(clone("t", "c", table.Version))
	id := table.Segments()[0].ID

	w.must(dropTable("t"))
	w.must(Command{Change: &PurgeDropped{}})
	if _, in, ok := w.s.TableStore.SegmentOf(id); !ok || in.Name != "c" || verdict(w.s, id) != topology.Keep {
		t.Errorf("after the first drop: segment in %+v, verdict %v; want that the clone has it", in, verdict(w.s, id))
	}
	w.must(dropTable("c"))
	w.must(Command{Change: &PurgeDropped{}})
	if got := verdict(w.s, id); got != topology.Trash {
		t.Errorf("after the last drop: verdict %v; want trash", got)
	}
}
