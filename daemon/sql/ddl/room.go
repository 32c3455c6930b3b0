package ddl

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/bytesize"
)

// maxShare is how many times the free room for definitions a user may occupy. So one user gets three quarters of what
// the others leave, and room remains for the next, however many there are.
const maxShare = 3

// DefinitionRoom returns the memory for all definitions on a node with a memory limit.
func DefinitionRoom(memoryLimit int64) int64 { return memoryLimit / 4 }

// CheckRoom rejects further bytes of definitions for the object with a name, if they exceed the room of the lake or the
// caller's share of it. Every node keeps all definitions in memory. The catalog cannot check this itself, because the
// room is a setting of the node.
func (s *Tables) CheckRoom(ctx context.Context, name string, bytes int64) error {
	if t := replica.TransactionOf(ctx); t != nil {
		bytes += t.State().DefinitionBytes() - t.Base().DefinitionBytes()
	}
	view := s.engine.Catalog.View()
	room := DefinitionRoom(s.memoryLimit)
	free := room - view.DefinitionBytes() - bytes
	if free < 0 {
		return fault.Errorf(fault.LimitExceeded, "the columns of all tables, with their descriptions and former "+
			"schemas, would take more than %d MiB of memory", room>>20).
			WithHint("raise --memory-limit of all nodes, or drop tables that have many columns; " +
				"dropped tables count until they expire: tarn table expire --help")
	}

	who := access.Caller(ctx, view)
	if who.IsAdmin() || view.Protocol() < 2 {
		return nil
	}
	if owned := ownedBytes(view, who, name) + bytes; owned > maxShare*free {
		return fault.Errorf(fault.LimitExceeded,
			"the definitions of %s would take %s of memory; the rest of the lake's %s is reserved for other users",
			who.User, bytesize.Format(owned), bytesize.Format(room)).
			WithHint("drop tables that have many columns, and ask an administrator for: tarn table expire; " +
				"or for a higher --memory-limit")
	}
	return nil
}

// ownedBytes returns the size of the definitions that a user could have created or enlarged: those of its roles, and
// those of the owner of the object with a name, because that keeps its owner when it is altered or replaced.
func ownedBytes(view *catalog.State, who rights.Subject, name string) (bytes int64) {
	owners := append(slices.Clone(who.Roles), cmp.Or(who.Owner, who.User))
	if owner, exists := view.OwnerOf(name); exists {
		owners = append(owners, owner)
	}
	slices.Sort(owners)
	for _, owner := range slices.Compact(owners) {
		bytes += view.DefinitionBytesOf(owner)
	}
	return bytes
}

// CheckCommit repeats CheckRoom for a transaction if others have taken room since its start.
func (s *Tables) CheckCommit(ctx context.Context, t *replica.Transaction) error {
	before := t.Base().DefinitionBytes()
	if auth.IsNode(ctx) || t.State().DefinitionBytes() <= before || t.Newest().DefinitionBytes() <= before {
		return nil
	}
	return s.CheckRoom(t.In(ctx), "", 0)
}
