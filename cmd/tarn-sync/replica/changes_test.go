package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

// The net effect of random events, applied to the old table, must give the table that the events give one by one.
func TestChangesEqualTheirEvents(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		text := func() string { return fmt.Sprint(r.IntN(6)) }
		lake := map[string]string{text(): text(), text(): text(), text(): text()}
		model := maps.Clone(lake)
		c := newChanges(layout{
			fields:  make([]schema.Field, 2),
			columns: make([]cdc.Column, 2),
			cells:   []int{0, 1},
			key:     []int{0},
		})

		for range r.IntN(12) {
			from := text()
			to := text()
			value := text()
			_, hasFrom := model[from]
			_, hasTo := model[to]
			old := cdc.Row{[]byte(from), nil}
			row := cdc.Row{[]byte(to), []byte(value)}
			switch {
			case r.IntN(20) == 0:
				c.truncate()
				clear(model)
				continue
			case !hasFrom && hasTo:
				continue
			case !hasFrom:
				old = nil
			case hasTo && to != from:
				row = nil
			case r.IntN(2) == 0:
				row[1] = cdc.Unchanged
				value = model[from]
			}
			delete(model, from)
			if row != nil {
				model[to] = value
			}
			if from == to {
				old = nil
			}
			if _, err := c.add(old, row); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if got := applied(c, lake); !maps.Equal(got, model) {
			t.Fatalf("seed %d: got %v; want %v", seed, got, model)
		}
	}
}

func applied(c *changes, before map[string]string) map[string]string {
	if c.isTruncated {
		clear(before)
	}
	after := maps.Clone(before)
	deleted, added, origins := c.split()
	for _, row := range deleted {
		delete(after, string(row[0]))
	}
	for i, row := range added {
		after[string(row[0])] = string(row[1])
		if cdc.IsUnchanged(row[1]) {
			after[string(row[0])] = before[string(origins[i][0])]
		}
	}
	return after
}

// Every step between two random lists of columns must be valid, and the kept columns must end up under their new names.
func TestColumnChanges(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		fields := func() (all []schema.Field) {
			for id, n := range r.Perm(6)[:1+r.IntN(5)] {
				all = append(all, schema.Field{
					ID:   int32(id),
					Name: string("aAbBcCdDeEfF"[2*n+r.IntN(2)]),
					Type: arrow.PrimitiveTypes.Int64,
				})
			}
			return all
		}
		table := &schema.Schema{Fields: fields()}
		want := fields()
		from := r.Perm(6)[:len(want)]
		for i := range from {
			if from[i] >= len(table.Fields) {
				from[i] = -1
			}
			want[i].ID = int32(from[i])
		}

		for _, change := range columnChanges(slices.Clone(table.Fields), want, from) {
			switch {
			case change.Rename != nil && table.Index(change.Rename.To) < 0:
				table.Fields[table.Index(change.Rename.From)].Name = change.Rename.To
			case change.Add != nil && table.Index(change.Add.Name) < 0:
				table.Fields = append(table.Fields, *change.Add)
			case change.Drop != "" && len(table.Fields) > 1:
				table.Fields = slices.Delete(table.Fields, table.Index(change.Drop), table.Index(change.Drop)+1)
			case change.Column != nil:
				at := table.Index(change.Column.Name)
				f := table.Fields[at]
				table.Fields = slices.Delete(table.Fields, at, at+1)
				table.Fields = slices.Insert(table.Fields, table.Index(*change.Column.After)+1, f)
			default:
				t.Fatalf("seed %d: %s is invalid for %s", seed, jsonText(change), table.Names())
			}
		}
		if !slices.EqualFunc(table.Fields, want, func(a, b schema.Field) bool {
			return a.ID == b.ID && a.Name == b.Name
		}) {
			t.Fatalf("seed %d: got %v; want %v", seed, table.Fields, want)
		}
	}
}
