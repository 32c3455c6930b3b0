package system

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/naming"
)

const (
	auditInterval = 5 * time.Second
	maxAuditBatch = 10_000 // entries in one commit
)

// Auditor sends this node's reads and refusals to the catalog, and moves entries from the catalog to system.audit. It
// is safe for concurrent use.
type Auditor struct {
	engine   *engine.Engine
	logger   *slog.Logger
	flushing longlock.Mutex

	mu     sync.Mutex
	buffer audit.Log       // refusals, kills, console logins and repeated reads since the last flush
	stored map[string]bool // keys of the reads that were recorded since the last flush
}

// NewAuditor returns the Auditor of a node.
func NewAuditor(e *engine.Engine, logger *slog.Logger) *Auditor {
	return &Auditor{engine: e, logger: logger, buffer: audit.NewLog(), stored: map[string]bool{}}
}

func (a *Auditor) jobs() []job.Job {
	last := time.Now()
	return []job.Job{
		{Name: "audit-flush", Delay: auditInterval, Every: auditInterval, Run: a.flush},
		{
			Name:  "audit-store",
			Owner: job.Leader,
			Delay: auditInterval,
			Pause: func() time.Duration { return auditInterval },
			Run: func(ctx context.Context) (err error) {
				switch {
				case a.engine.Catalog.View().AuditLog().IsLarge():
					err = a.store(ctx, 0)
				case time.Since(last) >= flushInterval:
					err = a.store(ctx, audit.MergeWindow)
				default:
					return nil
				}
				if err == nil {
					last = time.Now()
				}
				return err
			},
		},
	}
}

// count buffers an event.
func (a *Auditor) count(e audit.Entry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.buffer = a.buffer.With(e)
}

// countRepeated buffers a read, if the catalog has recently recorded an equal read.
func (a *Auditor) countRepeated(e audit.Entry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.stored[audit.Key(e)] || !a.buffer.Fits(e) {
		return false
	}
	a.buffer = a.buffer.With(e)
	return true
}

// record returns when an event, or an equal event, is durable in the catalog. It is not part of the call's transaction.
func (a *Auditor) record(call context.Context, e audit.Entry) error {
	if a.countRepeated(e) {
		return nil
	}
	ctx, cancel := session.Detached(call, flushTimeout)
	defer cancel()
	cmd := catalog.Command{Change: &catalog.RecordAudit{Entries: []audit.Entry{e}, Whole: true}}
	r, err := a.engine.Catalog.Change(ctx, cmd)
	if r.Err == catalog.ErrAuditFull {
		err = a.store(ctx, 0)
		if err == nil {
			_, err = a.engine.Catalog.Change(ctx, cmd)
		}
	}
	if err != nil {
		return notAudited(call, e, err)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.stored[audit.Key(e)] = true
	return nil
}

// notAudited returns the error for a call whose audit entry is not durable. Its code keeps the query from being tried
// in tarn-sqld.
func notAudited(call context.Context, e audit.Entry, cause error) error {
	if call.Err() != nil {
		return session.ScanError(call, cause)
	}
	code := fault.Unavailable
	if fault.IsCode(cause, fault.DiskFull) {
		code = fault.DiskFull
	}
	return fault.Errorf(code,
		"the tagged columns of table %q cannot be read, because the audit entry cannot be stored: %s",
		e.Object, fault.FromError(cause).Message).
		WithHint("tarn status; columns without tags can still be read")
}

// flush sends the buffered events to the catalog. After a failure they stay in the buffer, so an unknown outcome may
// count them twice.
func (a *Auditor) flush(ctx context.Context) error {
	if err := a.flushing.LockContext(ctx); err != nil {
		return err
	}
	defer a.flushing.Unlock()
	a.mu.Lock()
	entries := a.buffer.All()
	a.buffer = audit.NewLog()
	clear(a.stored)
	a.mu.Unlock()
	if len(entries) == 0 {
		return nil
	}

	_, err := a.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.RecordAudit{Entries: entries}})
	if err != nil {
		for _, e := range entries {
			a.count(e)
		}
	}
	return err
}

func (a *Auditor) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := a.flush(ctx); err != nil {
		a.logger.Error("the node stops without storing its buffered audit events", "error", err)
	}
}

// seal seals the open entries with a minimum age.
func (a *Auditor) seal(ctx context.Context, age time.Duration) error {
	view, err := a.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	open := view.AuditLog().Open()
	until := a.engine.Catalog.Now().Add(-age)
	if len(open) > 0 && age == 0 { // whatever the clocks say
		until = open[len(open)-1].Time
	}
	if len(open) > 0 && !open[0].Time.After(until) {
		_, err = a.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.SealAudit{Until: until}})
	}
	return err
}

// store seals the open entries with a minimum age, and moves all sealed entries to system.audit. Any node may call it
// at any time, because the catalog accepts each entry only once. ctx must not belong to a client.
func (a *Auditor) store(ctx context.Context, age time.Duration) error {
	if err := a.seal(ctx, age); err != nil {
		return err
	}
	log := a.engine.Catalog.View().AuditLog()
	for head := log.Head.Number; log.Stored() < head; {
		before := log.Stored()
		sealed := log.Sealed()
		err := a.write(auth.AsNode(ctx), sealed[:min(len(sealed), maxAuditBatch)])
		log = a.engine.Catalog.View().AuditLog()
		if log.Stored() == before {
			return cmp.Or(err, error(fault.Errorf(fault.Internal, "%s already has the key of audit entry %d",
				naming.AuditTable, before+1)))
		}
	}
	return nil
}

// write commits the oldest sealed entries. Unlike other rows, they may use the free space that is kept for the
// catalog's log.
func (a *Auditor) write(ctx context.Context, entries []audit.Entry) error {
	if err := createSystemTable(ctx, a.engine, naming.AuditTable, systable.Audit.Schema); err != nil {
		return err
	}
	load, duplicate, err := a.engine.Ingester().NewLoad(ctx, naming.AuditTable, entries[0].Hash)
	if err != nil || duplicate != nil {
		return err
	}
	defer load.Abort()
	if err := load.Write(ctx, systable.Audit.Batch(entries), 0); err != nil {
		return err
	}
	_, err = load.Commit()
	return err
}
