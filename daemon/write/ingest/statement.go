package ingest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
)

// A SQL statement is a load that counts as one batch, with the statement id as its producer. So the catalog recognizes
// a retried statement.

// NewStatement begins the load that writes a SQL statement's changes. If the table has already committed the statement,
// NewStatement returns the receipt of that commit and no Load.
func (g *Ingester) NewStatement(
	ctx context.Context, table string, sent wire.Sent, need access.Need,
) (*Load, *wire.Receipt, error) {
	view, t, err := g.tableNamed(ctx, table, need)
	if err != nil {
		return nil, nil, err
	}

	before, err := g.committed(ctx, view, t, sent)
	if err != nil || before != nil {
		return nil, before, err
	}

	l, err := g.begin(ctx, t, "", need)
	if err != nil {
		return nil, nil, err
	}
	l.guard(ctx, view, need)
	l.batch = sent.BatchID
	return l, nil, nil
}

// NewTable begins the load for CREATE TABLE … AS, like NewStatement. One commit creates the table and adds its rows.
func (g *Ingester) NewTable(
	ctx context.Context, create wire.CreateTable, sent wire.Sent,
) (*Load, *wire.Receipt, error) {
	if g.ctx.Err() != nil {
		return nil, nil, pipeline.ErrStopping
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, nil, err
	}

	if t, err := access.Resolve(ctx, view, create.Name, expr.At{}, access.Alter); err == nil {
		before, err := g.committed(ctx, view, t, sent)
		switch {
		case err != nil || before != nil:
			return nil, before, err
		case create.IfNotExists:
			return nil, &wire.Receipt{Version: int64(t.Version), Duplicate: true}, nil
		case !create.Replace:
			return nil, nil, namespace.ExistsError(create.Name)
		}
	}

	reserved, err := g.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
	if err != nil {
		return nil, nil, err
	}
	t, err := g.Catalog.View().FutureTable(create, reserved.Reserved)
	if err != nil {
		return nil, nil, err
	}

	l, err := g.begin(ctx, t, "", access.Write)
	if err != nil {
		return nil, nil, err
	}
	l.create = &create
	l.batch = sent.BatchID
	return l, nil, nil
}

// committed returns the receipt of a statement that was committed before, or nil.
func (g *Ingester) committed(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, sent wire.Sent,
) (*wire.Receipt, error) {
	if v, ok := view.TableStore.CommittedBatch(t.ID, sent.BatchID); ok {
		if err := g.Catalog.ConfirmDuplicate(ctx); err != nil {
			return nil, err
		}
		r, err := receiptOf(view, t.ID, sent.Producer, v)
		return &r, err
	}
	r, err := g.retried(ctx, t, sent)
	if r != nil {
		return nil, fault.ResultLost(errors.New("its table has been renamed or dropped since"))
	}
	return nil, err
}

// retried returns the receipt of a retried batch that was committed, even to a table that has another name by now. The
// error is fault.OutcomeUnknown if the catalog may have evicted the producer's record since the first attempt.
func (g *Ingester) retried(ctx context.Context, t *catalog.Snapshot, sent wire.Sent) (*wire.Receipt, error) {
	if sent.Waited == 0 || sent.Producer == "" {
		return nil, nil
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}

	if _, v, ok := view.TableStore.FindBatch(sent.BatchID); ok {
		if err := g.Catalog.ConfirmDuplicate(ctx); err != nil {
			return nil, err
		}
		return &wire.Receipt{Version: int64(v), Duplicate: true, Seq: sent.Seq}, nil
	}
	if !view.TableStore.MayHaveForgotten(t.ID, g.Catalog.Now().Add(-sent.Waited-catalog.ClockSlack)) {
		return nil, nil
	}
	return nil, fault.Errorf(fault.OutcomeUnknown, "batch %d of producer %q was first sent %v ago; "+
		"table %q has had too many producers since then to know whether it is committed", sent.Seq, sent.Producer,
		sent.Waited.Round(time.Second), t.Name).
		WithHint("check whether its rows are in the table before you append them again")
}

// receiptOf returns the receipt of the statement that was committed as version v.
func receiptOf(view *catalog.State, table catalog.TableID, statement string, v catalog.Version) (wire.Receipt, error) {
	if rows := view.TableStore.Affected(table, statement); rows > 0 {
		return wire.Receipt{Version: int64(v), Rows: rows, Duplicate: true}, nil
	}
	t, err := view.TableByID(table) // it may have another name by now
	if err != nil {
		return wire.Receipt{}, fault.ResultLost(err)
	}
	commits, err := view.History(t.Name)
	if err != nil {
		return wire.Receipt{}, err
	}
	for _, c := range commits {
		if c.Version != v {
			continue
		}
		r := wire.Receipt{Version: int64(v), Rows: c.Rows, Bytes: c.Bytes, Segments: c.Segments, Duplicate: true}
		if c.Operation != wire.ModeReplace { // INSERT OVERWRITE counts only its new rows
			r.Rows = max(c.Rows, c.Deleted)
		}
		return r, nil
	}
	return wire.Receipt{}, fault.ResultLost(fmt.Errorf("version %d of table %q has expired since", v, t.Name))
}
