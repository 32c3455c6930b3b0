package purges

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// onePurge returns a purge of the column id in the table 1, named orders.
func onePurge() Purges {
	p := &Purge{Erasure: Erasure{
		Table:   "orders",
		Column:  "id",
		Field:   1,
		Names:   []string{"id"},
		Hashes:  bytes.Repeat([]byte{1}, HashBytes),
		Targets: []Target{{Table: 1}},
	}}
	p.AddStep(TableStep, "1", "table orders")
	return Purges{}.Add(p)
}

func TestHoldRefusesOnlyAPurgeThatHasNotBegun(t *testing.T) {
	before := onePurge()
	for stripes, want := range map[int]Stage{0: Refused, 1: Rewriting} {
		_, p, err := before.Edit(1)
		kit.NoError(t, err)
		p.Stripes = stripes
		p.NoteStep(TableStep, "1", "a legal hold", true /* isHeld */, now)
		kit.WantEqual(t, "the stage", p.Stage, want)
		kit.WantEqual(t, "has the hashes", p.Hashes[0] != 0, want != Refused)
	}
	kit.WantEqual(t, "the problem in the original", before[0].Problem(TableStep, "1"), "")
}

func TestEachStageRepeatsTheStepsOfNodes(t *testing.T) {
	p := onePurge()[0]
	p.AddStep(NodeStep, "a", "node a")
	p.NoteStep(NodeStep, "a", "", false /* isHeld */, now)
	p.FinishTables(now)
	p.Enter(Cleaning, 9)
	if !p.IsOpen(NodeStep, "a") || p.IsOpen(TableStep, "1") {
		t.Errorf("got %+v; want only the node's step open", p.Steps)
	}
}

func TestTargetsAreCopiesButNotStrangers(t *testing.T) {
	table := func(id base.TableID, name string, from tabledef.Provenance) Relative {
		fields := []schema.Field{{ID: 1, Name: "id", Type: arrow.PrimitiveTypes.Int64}}
		d := tabledef.TableDefinition{Name: name, Kind: wire.KindTable, Schemas: []wire.SchemaInfo{{Fields: fields}}}
		return Relative{TableDefinition: d, Provenance: from, ID: id}
	}
	tables := []Relative{
		table(1, "orders", tabledef.Provenance{}),
		table(2, "trial", tabledef.Provenance{Sources: []base.TableID{1}}),
		table(3, "archive", tabledef.Provenance{FormerNames: []string{"orders"}}),
		table(4, "users", tabledef.Provenance{}),
	}
	ids := func(targets []Target) (text string) {
		for _, target := range targets {
			text += fmt.Sprint(target.Table)
		}
		return text
	}

	p := onePurge()[0]
	kit.WantEqual(t, "the targets", ids(p.TargetsIn(tables)), "12")
	kit.WantEqual(t, "the suspects", ids(p.SuspectsIn(tables)), "3")
}
