package loads

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/naming"
)

// Service reads and writes load histories, with the rights of the caller in the context. It is safe for concurrent
// use.
type Service struct{ *stream.Lake }

// Reserve returns the first of some new load ids of a table. Afterwards the table has a load history with ids.
func (s *Service) Reserve(ctx context.Context, table catalog.TableID, count int) (first int64, _ error) {
	tx := replica.TransactionOf(ctx)
	if tx == nil || hasIDs(tx.Base().TableStore.Companion(table, wire.KindLoadHistory)) {
		// Like a sequence, the counter moves outside of transactions, so that concurrent loads do not conflict.
		err := conflict.Statement.Retry(replica.OutsideTransaction(ctx), func(ctx context.Context) (err error) {
			first, err = s.reserve(ctx, catalog.ReserveLoads{Table: table, Count: int64(count)})
			return err
		})
		return first, err
	}

	// A transaction would not see a history that was created or altered after its start.
	change := catalog.ReserveLoads{Table: table, Count: int64(count)}
	if tx.State().TableStore.Companion(table, wire.KindLoadHistory) == nil {
		r, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
		if err != nil {
			return 0, err
		}
		change.History = r.Reserved
	}
	return s.reserve(ctx, change)
}

func (s *Service) reserve(ctx context.Context, change catalog.ReserveLoads) (first int64, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return 0, err
	}
	change.After = view.TableStore.LoadMark(change.Table, catalog.LoadsPosition).Load
	_, err = s.Engine.Catalog.Change(ctx, catalog.Command{Change: &change})
	return change.After + 1, err
}

// open returns the newest load history of a table on which the caller meets a need.
func (s *Service) open(ctx context.Context, table, key string, need access.Need) (*History, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := access.Resolve(ctx, view, table, expr.At{}, need)
	if err != nil {
		return nil, err
	}
	return s.History(ctx, view, t, key), nil
}

// maxListedLoads limits wire.ListLoads.Limit.
const maxListedLoads = 10_000

// List handles wire.ActionListLoads.
func (s *Service) List(ctx context.Context, req wire.ListLoads) (list wire.LoadList, _ error) {
	if req.Limit < 1 || req.Limit > maxListedLoads {
		return list, fault.Errorf(fault.InvalidArgument, "the limit is %d; want 1 to %d", req.Limit, maxListedLoads).
			WithHint("for all loads: SELECT * FROM %s", naming.SQLName(req.Table+naming.FilesSuffix))
	}
	h, err := s.open(ctx, req.Table, "", access.Select)
	if err != nil {
		return list, err
	}
	// Paths are not columns, so a reader of only some columns sees only its own.
	h.isPrivate = !access.Of(ctx, h.view, h.table).ReadsAll()
	records, err := h.list(ctx, req)
	for _, r := range records {
		list.Loads = append(list.Loads, r.Load)
	}
	return list, err
}

func (h *History) list(ctx context.Context, req wire.ListLoads) ([]Record, error) {
	if h.files == nil || (req.ID != 0 && !h.hasIDs()) {
		return nil, nil
	}
	where := &expr.Expr{Op: expr.Call, Name: "contains", Args: []*expr.Expr{expr.Col("url"), expr.Str(req.Match)}}
	if req.ID != 0 {
		where = expr.New(expr.And, where, stream.Compare(expr.Col("load_id"), expr.Eq, req.ID))
	}
	q := h.query(where)
	q.OrderBy = []expr.Order{{Expr: expr.Col("loaded_at"), Desc: true}, {Expr: expr.Col("url"), Desc: true}}
	q.Limit = &req.Limit
	return h.read(ctx, q)
}

// CheckRevert rejects a load that a DELETE of its rows would not take back exactly.
func (s *Service) CheckRevert(ctx context.Context, t *catalog.Snapshot, id int64) error {
	h := s.History(ctx, s.Engine.Catalog.ViewIn(ctx), t, "")
	records, err := h.list(ctx, wire.ListLoads{ID: id, Limit: maxListed})
	if err != nil {
		return err
	}
	table := fault.ShellWord(t.Name)
	if len(records) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no load %d", t.Name, id).
			WithState(fault.UndefinedObject).
			WithHint("tarn table loads %s; a load of release 1.0.0-rc.1 has no id, and needs a rollback or a DELETE",
				table)
	}

	r := records[len(records)-1] // the later ones are moves of the file
	before := r.Time.Add(-time.Millisecond).Format("2006-01-02T15:04:05.000Z")
	switch {
	case r.Mode != wire.ModeAppend:
		return fault.Errorf(fault.Unsupported,
			"load %d of table %q cannot be reverted, because its mode %s has removed earlier rows", id, t.Name, r.Mode).
			WithHint("to undo it with all later changes: tarn table rollback %s --to %s\n"+
				"to delete only its own rows: DELETE FROM %s WHERE %q = %d",
				table, before, naming.SQLName(t.Name), naming.LoadColumn, id)
	case !h.rules(Never).isTraceable(r):
		return fault.Errorf(fault.Unsupported,
			"load %d of table %q cannot be reverted, because an Iceberg writer or INSERT OVERWRITE has copied its rows",
			id, t.Name).
			WithHint("DELETE its rows by their values, or undo it with all later changes: "+
				"tarn table rollback %s --to %s", table, before)
	}
	return nil
}

// ForgetAfter deletes the records of the loads after a time, for the clone of an old version.
func (s *Service) ForgetAfter(ctx context.Context, table string, at time.Time) error {
	h, err := s.open(ctx, table, "", access.Describe)
	if err != nil || h.files == nil {
		return err
	}
	return s.Delete(access.Trusted(ctx), h.files, loadedAfter(at), nil, nil)
}

func loadedAfter(at time.Time) *expr.Expr {
	text := at.UTC().Format("2006-01-02 15:04:05.000000")
	return expr.New(expr.Gt, expr.Col("loaded_at"), expr.Lit(expr.Timestamp, text))
}
