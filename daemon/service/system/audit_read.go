package system

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// auditPageSize is the number of sealed or stored entries in a wire.AuditPage.
const auditPageSize = 1000

// auditState is the audit log in one catalog state.
type auditState struct {
	audit.Log
	table *catalog.Snapshot // nil: nothing was stored yet
}

// auditState returns the newest state of system.audit, or of a restored audit log.
func (s *Service) auditState(call context.Context, table string) (auditState, error) {
	view := s.newest(call)
	if table != naming.AuditTable {
		return s.restoredAudit(call, view, table)
	}
	t, err := resolveStored(view, naming.AuditTable, expr.At{})
	if fault.IsCode(err, fault.TableNotFound) {
		err = nil
	}
	return auditState{view.AuditLog(), t}, err
}

// restoredAudit returns the audit log of another cluster. The catalog does not have the ends of its chain, so they come
// from its rows.
func (s *Service) restoredAudit(ctx context.Context, view *catalog.State, table string) (log auditState, err error) {
	if !slices.Contains(catalog.RestoredAuditLogs(view), table) {
		return log, fault.Errorf(fault.TableNotFound, "%q is not a restored audit log", table).
			WithHint("tarn audit verify lists them")
	}
	log.Log = audit.NewLog()
	log.table, err = resolveStored(view, table, expr.At{})
	if err != nil {
		return log, err
	}
	if !slices.EqualFunc(log.table.Schema.Fields, systable.Audit.Schema.Fields, func(a, b schema.Field) bool {
		return arrow.TypeEqual(a.Type, b.Type)
	}) {
		return log, fault.Errorf(fault.Corrupt, "%s does not have the columns of an audit log", table).
			WithHint("check who can write to the vault of its backup")
	}
	first, firstErr := s.firstAudit(ctx, log.table, nil, false)
	last, lastErr := s.firstAudit(ctx, log.table, nil, true)
	log.Ends = audit.Ends{Expired: max(0, first.Number-1), Head: wire.AuditLink{Number: last.Number, Hash: last.Hash}}
	return log, cmp.Or(firstErr, lastErr)
}

// firstAudit returns the first or last stored entry that meets a condition, or the zero value.
func (s *Service) firstAudit(
	ctx context.Context, t *catalog.Snapshot, where *expr.Expr, isLast bool,
) (audit.Entry, error) {
	batches, err := s.collect(ctx, t, &expr.Query{
		Where:   where,
		OrderBy: []expr.Order{{Expr: expr.Col("number"), Desc: isLast}},
		Limit:   new(int64(1)),
	})
	for _, batch := range batches {
		if batch.NumRows() > 0 {
			return systable.AuditEntries(batch)[0], nil
		}
	}
	return audit.Entry{}, err
}

// StoreAudit moves the audit entries of all nodes to system.audit.
func (s *Service) StoreAudit(call context.Context) error {
	s.activities.broadcast(call, activityRequest{Flush: naming.AuditTable})
	ctx, cancel := session.Detached(call, flushTimeout)
	defer cancel()
	return s.auditor.store(ctx, 0)
}

// readAudit is read for an audit log. It first stores all entries. If that fails, as on full disks, it copies the table
// to memory and adds the other entries, so that the result is complete.
func (s *Service) readAudit(call context.Context, r systemRows, at expr.At) (systemRows, error) {
	if err := access.CheckReadsAudit(call, s.newest(call)); err != nil {
		return r, err
	}
	if at.IsPinned() || r.Name != naming.AuditTable {
		at.Table = ""
		t, err := resolveStored(s.newest(call), r.Name, at)
		return systemRows{Snapshot: t}, err
	}

	failed := s.StoreAudit(call)
	log, err := s.auditState(call, r.Name)
	if err != nil {
		return r, err
	}
	if log.table != nil && failed == nil {
		return systemRows{Snapshot: log.table}, nil
	}
	if log.table != nil {
		r.batches, err = s.collect(call, log.table, &expr.Query{})
	}
	r.batches = append(r.batches, systable.Audit.Batch(log.All()))
	return r, cmp.Or(err, s.keep(call, r.batches[len(r.batches)-1]))
}

// auditPage handles wire.ActionAudit.
func (s *Service) auditPage(call context.Context, req wire.ReadAudit) (page wire.AuditPage, err error) {
	if err := access.CheckReadsAudit(call, s.newest(call)); err != nil {
		return page, err
	}
	if req.Seal || req.Newest {
		s.activities.broadcast(call, activityRequest{Flush: naming.AuditTable})
	}
	if req.Seal {
		ctx, cancel := session.Detached(call, flushTimeout)
		defer cancel()
		if err := s.auditor.seal(ctx, 0); err != nil {
			return page, err
		}
	}
	log, err := s.auditState(call, cmp.Or(req.Table, naming.AuditTable))
	if err != nil {
		return page, err
	}

	page = wire.AuditPage{Expired: log.Expired, Head: log.Head}
	if req.Table == "" {
		page.Restored = catalog.RestoredAuditLogs(s.engine.Catalog.View())
	}
	if req.Newest {
		req.From = max(1, log.Head.Number-auditPageSize+1)
	}
	if start := max(req.From, log.Expired+1); start <= log.Head.Number-auditPageSize {
		page.Next = start + auditPageSize
	}
	page.Entries, err = s.auditRange(call, log, req.From, page.Next)
	if req.Newest {
		page.Entries = append(page.Entries, log.Open()...)
	}
	return page, err
}

// auditRange returns the stored and sealed entries whose numbers are at least from and below end. A bound of 0 is open,
// so that the pages together have all rows, whatever their numbers.
func (s *Service) auditRange(ctx context.Context, log auditState, from, end int64) (entries []audit.Entry, err error) {
	number := expr.Col("number")
	var bounds []*expr.Expr
	if from != 0 {
		bounds = append(bounds, expr.New(expr.Ge, number, expr.Num(strconv.FormatInt(from, 10))))
	}
	if end != 0 {
		bounds = append(bounds, expr.New(expr.Lt, number, expr.Num(strconv.FormatInt(end, 10))))
	}
	where := expr.AllOf(bounds)
	if from == 0 && end != 0 {
		where = expr.AnyOf([]*expr.Expr{where, expr.New(expr.IsNull, number)})
	}

	var batches []arrow.RecordBatch
	if log.table != nil {
		batches, err = s.collect(ctx, log.table, &expr.Query{Where: where})
	}
	for _, batch := range batches {
		entries = append(entries, systable.AuditEntries(batch)...)
	}
	slices.SortStableFunc(entries, func(a, b audit.Entry) int { return cmp.Compare(a.Number, b.Number) })
	for _, e := range log.Sealed() {
		if e.Number >= from && e.Number < cmp.Or(end, math.MaxInt64) {
			entries = append(entries, e)
		}
	}
	return entries, err
}

// ExpireAudit ends the retention of the oldest entries of an audit log, up to the first entry with an event at or after
// a time. It returns the number of the last expired entry. The caller deletes the rows.
func (s *Service) ExpireAudit(ctx context.Context, table string, before time.Time) (through int64, _ error) {
	ctx, cancel := context.WithCancel(ctx) // releases the memory of the result
	defer cancel()
	log, err := s.auditState(ctx, table)
	if err != nil || log.table == nil {
		return 0, err
	}
	kept, err := s.firstAudit(
		ctx,
		log.table,
		expr.New(
			expr.Ge, expr.Col("last_time"), expr.Lit(expr.Timestamp, before.UTC().Format("2006-01-02 15:04:05Z07:00")),
		),
		false,
	)
	through = cmp.Or(kept.Number, log.Stored()+1) - 1
	if err != nil || through <= log.Expired {
		return log.Expired, err
	}
	if table != naming.AuditTable {
		return through, nil
	}
	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ExpireAudit{Through: through}})
	return through, err
}
