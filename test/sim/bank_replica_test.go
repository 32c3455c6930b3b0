package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// The journal is a replica: each transfer moves its lock, as tarn-sync does.

func moveLock(journal catalog.TableID, from string) catalog.Command {
	return catalog.Command{Change: &catalog.MovePosition{Table: journal, Name: naming.SyncLock, From: from, To: "bank"}}
}

func (c *cluster) lockJournal(l *process) error {
	journal, err := l.catalog().View().Table(bank.Tables[bank.Journal])
	if err != nil {
		return err
	}
	return l.must(c.ctx, moveLock(journal.ID, ""))
}

// intrude writes to the journal without moving its lock, which must be refused (I36). The audits would find a row whose
// write had an unknown outcome.
func (b *bankWork) intrude(rng *rand.Rand) {
	for ; !b.ended(); pause(rng, 20*time.Second) {
		kind := "appends"
		write := appendToJournal
		if rng.IntN(2) == 0 {
			kind = "Iceberg commits"
			write = commitToJournal
		}
		b.until(rng, func(ctx context.Context, l *process) error {
			err := write(ctx, rng, l)
			switch {
			case err == nil:
				b.c.check.fail("I36", "a replica accepts %s that do not move its lock", kind)
			case fault.IsCode(err, fault.Unsupported):
				b.c.check.note("refused " + kind)
				return nil
			}
			return err
		})
	}
}

func foreignRow() arrow.RecordBatch { return bankRecord(0, bank.Row{ID: -1, Amount: 1}) }

func appendToJournal(ctx context.Context, _ *rand.Rand, l *process) error {
	_, err := l.eng.Load().Ingester().Append(ctx, bank.Tables[bank.Journal], foreignRow(), wire.BatchID{})
	return err
}

func commitToJournal(ctx context.Context, rng *rand.Rand, l *process) error {
	plan := func(_ context.Context, _ *process, t *catalog.Snapshot, _ batchID) (int, arrow.RecordBatch, error) {
		return wire.IcebergData, array.NewRecordBatch(t.Schema.Arrow(), foreignRow().Columns(), 1), nil
	}
	change, err := upload(ctx, l, batchID{table: bank.Tables[bank.Journal]}, plan, 1<<40+rng.Int64N(1<<60))
	if err == nil {
		commit := wire.IcebergCommit{Tables: []wire.IcebergChange{change}}
		_, err = l.icebergWrites().Commit(ctx, session.Default(ctx), commit)
	}
	return err
}
