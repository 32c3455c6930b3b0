package sim

import (
	"context"
	"strconv"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// countTransfer increments the journal's position that counts the transfers of the payer, and moves its lock, in the
// transaction of ctx.
func countTransfer(ctx context.Context, l *process, t *bank.Transfer) error {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return err
	}
	journal, err := view.Table(bank.Tables[bank.Journal])
	if err != nil {
		return err
	}

	move := &catalog.MovePosition{Table: journal.ID, Name: strconv.FormatInt(t.Payer, 10)}
	for _, p := range view.TableStore.Positions(journal.ID) {
		if p.Name == move.Name {
			move.From = p.Value
		}
	}
	count, _ := strconv.Atoi(move.From) // 0 for a new position
	move.To = strconv.Itoa(count + 1)
	if _, err := l.catalog().Change(ctx, catalog.Command{Change: move}); err != nil {
		return err
	}
	_, err = l.catalog().Change(ctx, moveLock(journal.ID, "bank"))
	return err
}

// auditPositions checks that the positions of a journal count exactly its transfers (I25).
func (c *cluster) auditPositions(view *catalog.State, journal *catalog.Snapshot) {
	counted := int64(0)
	for _, p := range view.TableStore.Positions(journal.ID) {
		count, _ := strconv.ParseInt(p.Value, 10, 64)
		counted += count
	}
	if transfers := journal.Commit.TotalRows - accounts; counted != transfers {
		c.check.fail("I25", "the positions of table %s count %d transfers, but it has %d",
			journal.Name, counted, transfers)
	}
}
