package iceberg

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/naming"
)

// maxCheckpoints limits the streaming jobs that a table remembers. A Flink job gets a new id with each start from a
// savepoint.
const maxCheckpoints = 100

// checkpointMoves records the progress of a streaming job, and forgets the job that has been idle longest if there are
// too many. A forged checkpoint would make a job skip rows, so only a caller who may delete all rows can change the
// positions of other users.
func (w *write) checkpointMoves() (moves []catalog.MovePosition, _ error) {
	c := w.Checkpoint
	if c == nil {
		return nil, nil
	}
	var summary wire.Properties
	if !strings.HasPrefix(c.Name, naming.CheckpointPrefix) || json.Unmarshal([]byte(c.To), &summary) != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "position %.80q is not a checkpoint of a streaming job", c.Name)
	}
	caller, _ := auth.PrincipalOf(w.ctx)
	to, err := json.Marshal(summary.With(wire.PropertyChanges{naming.CheckpointUser: &caller.Name}))

	view := w.Engine.Catalog.ViewIn(w.ctx)
	_, denied := access.Resolve(w.ctx, view, w.table.Name, expr.At{}, deleting)
	isForeign := func(p wire.Position) bool { return denied != nil && userOf(p) != caller.Name }
	from := view.TableStore.Position(w.table.ID, c.Name)
	all := view.TableStore.PositionsWith(w.table.ID, naming.CheckpointPrefix)
	isFull := from.Value == "" && len(all) >= maxCheckpoints
	all = slices.DeleteFunc(all, isForeign)

	switch {
	case from.Value != "" && isForeign(from):
		return nil, fault.Errorf(fault.PermissionDenied,
			"position %q of table %q belongs to the streaming job of another user", c.Name, w.table.Name)
	case isFull && len(all) > 0:
		oldest := slices.MinFunc(all, func(a, b wire.Position) int { return a.Moved.Compare(b.Moved) })
		moves = append(moves, catalog.MovePosition{Name: oldest.Name, From: oldest.Value})
	}
	return append(moves, catalog.MovePosition{Name: c.Name, From: from.Value, To: string(to)}), err
}

func userOf(p wire.Position) string {
	var summary wire.Properties
	_ = json.Unmarshal([]byte(p.Value), &summary) // a value that is not a checkpoint has no owner
	return summary[naming.CheckpointUser]
}
