package flight

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/tarnlake/tarn/api/wire"
)

// atomically runs a statement whose changes take effect together or not at all: under a savepoint of the client's
// transaction, or else in a transaction of its own.
func (s *statements) atomically(ctx context.Context, run func(context.Context) error) error {
	id, err := statementID(ctx)
	if err != nil {
		return err
	}
	ctx = withArchived(withoutStatementID(ctx), wire.ArchivedFail) // a rewrite must not skip rows
	return s.transactions.open.Run(ctx, cmp.Or(id, rand.Text()), run)
}
