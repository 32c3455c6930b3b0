package transaction

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// supersede resolves catalog.MovePosition.Supersedes: the first move of such a position starts at its value in now. If
// the position moves again before the commit, the commit is rebuilt. tables has the tables whose rows in now the commit
// must delete.
func supersede(changes []catalog.Command, now *catalog.State) (_ []catalog.Command, tables map[catalog.TableID]bool) {
	type position struct {
		table catalog.TableID
		name  string
	}
	moved := map[position]bool{}
	tables = map[catalog.TableID]bool{}
	changes = slices.Clone(changes)
	for i, change := range changes {
		move, ok := change.Change.(*catalog.MovePosition)
		if !ok || !move.Supersedes || moved[position{move.Table, move.Name}] {
			continue
		}
		if _, err := now.TableByID(move.Table); err != nil {
			// the transaction has created the table, or will conflict with its drop
			continue
		}
		moved[position{move.Table, move.Name}] = true
		tables[move.Table] = true
		rebased := *move
		rebased.From = now.TableStore.Position(move.Table, move.Name).Value
		changes[i].Change = &rebased
		if rebased.From == "" && rebased.To == "" { // it was dropped concurrently
			changes[i].Change = nil
		}
	}
	return slices.DeleteFunc(changes, func(c catalog.Command) bool { return c.Change == nil }), tables
}
