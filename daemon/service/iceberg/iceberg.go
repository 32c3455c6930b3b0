// Package iceberg applies the commits of Iceberg engines, which a gateway has translated into wire.IcebergCommit:
//
//	PUT s3://lake/.iceberg/7/data/00000.parquet   an object of naming.UploadsBucket (uploads.go)
//	POST /v1/namespaces/public/tables/t           one transaction: DDL, deleted rows,
//	                                              and the uploads' rows as segments (write.go)
//
// No file of an engine becomes part of a table. See docs/internals/gateway.md#iceberg-writes.
package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/copy"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/naming"
)

// Service runs commits with the rights of the caller in the context. All exported fields are required. It is safe for
// concurrent use.
type Service struct {
	*copy.Service

	// Transaction runs changes atomically, at most once for the caller's statement id; see transaction.Open.Run.
	Transaction func(context.Context, session.Session, session.Func) error

	// PrepareCreate authorizes and validates a new table, and evaluates the defaults of its fields in place.
	PrepareCreate func(context.Context, session.Session, wire.CreateTable) error

	// Alter applies a change as ALTER TABLE does.
	Alter func(context.Context, session.Session, wire.AlterTable) error

	running sync.Map // by the key of a commit's first write, a channel that is closed when the commit ends
}

// maxTables limits the tables of a commit.
const maxTables = 1000

// Commit handles wire.ActionIcebergCommit.
func (s *Service) Commit(ctx context.Context, sess session.Session, req wire.IcebergCommit) (none wire.None, _ error) {
	if len(req.Tables) > maxTables {
		return none, fault.Errorf(fault.LimitExceeded, "the commit changes %d tables; the limit is %d",
			len(req.Tables), maxTables)
	}
	end, err := s.awaitEarlierAttempt(ctx, req)
	if err != nil {
		return none, err
	}
	defer end()

	err = s.Transaction(ctx, sess, func(ctx context.Context, sess session.Session) error {
		replica.TransactionOf(ctx).ByEngine = true
		isDone, err := s.isCommitted(ctx, req)
		change := func(ctx context.Context, c wire.IcebergChange) error { return s.change(ctx, sess, c) }
		for _, step := range []func(context.Context, wire.IcebergChange) error{s.require, s.rollBack, change} {
			for i := 0; i < len(req.Tables) && err == nil && !isDone; i++ {
				err = step(ctx, req.Tables[i])
			}
		}
		if err != nil {
			return conflict.Final(err) // the engine must see the new state before it tries again
		}
		return nil
	})
	// An attempt on another node may have committed, and so deleted the uploads or the same rows.
	if fault.IsCode(err, fault.BadInput) || fault.IsCode(err, fault.Conflict) {
		if isDone, _ := s.isCommitted(ctx, req); isDone {
			return none, nil
		}
	}
	if err == nil || fault.IsCode(err, fault.QuotaExceeded) { // a job that runs again would fill the disks
		s.deleteUploads(ctx, req)
	}
	return none, err
}

// awaitEarlierAttempt waits while this node runs the same commit. The repetition would otherwise report a conflict on
// its own rows, although the commit succeeds. The caller must call end.
func (s *Service) awaitEarlierAttempt(ctx context.Context, req wire.IcebergCommit) (end func(), _ error) {
	i := slices.IndexFunc(req.Tables, hasWrites)
	if i < 0 {
		return func() {}, nil
	}
	key := keyOf(&req.Tables[i].Writes[0])
	done := make(chan struct{})
	for {
		earlier, isRunning := s.running.LoadOrStore(key, done)
		if !isRunning {
			return func() {
				s.running.Delete(key)
				close(done)
			}, nil
		}
		select {
		case <-earlier.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func hasWrites(c wire.IcebergChange) bool { return len(c.Writes) > 0 }

// isCommitted reports whether an earlier attempt was committed. All its writes then have their keys.
func (s *Service) isCommitted(ctx context.Context, req wire.IcebergCommit) (bool, error) {
	i := slices.IndexFunc(req.Tables, hasWrites)
	view, err := s.Engine.Catalog.Read(ctx)
	if i < 0 || err != nil {
		return false, err
	}
	c := req.Tables[i]
	if c.Create != nil && c.Create.Replace {
		c.Table = "" // the keys are in its successor
	}
	t, err := access.Resolve(ctx, view, c.Name, expr.At{Table: c.Table}, access.Describe)
	if err != nil || (c.Create != nil && t.Name != c.Name) {
		return false, nil // the commit creates the table, or reports the error
	}

	w := &c.Writes[len(c.Writes)-1]
	k, found := view.TableStore.CommittedKey(t.ID, keyOf(w))
	isRestart := w.Checkpoint != nil && len(req.Tables) == 1
	if found && (k.IsUndone() || (k.Content != fmt.Sprint(w.Snapshot.ID) && !isRestart)) {
		return false, fault.Errorf(fault.InvalidArgument,
			"table %q: snapshot %s has already committed the same files, as version %d", t.Name, k.Content, k.Version).
			WithHint("write new files")
	}
	if !found {
		return false, nil
	}
	return true, s.Engine.Catalog.ConfirmDuplicate(ctx)
}

// require checks the snapshot that the engine asserts, now and again with the commit. This applies to appends too,
// because they may depend on rows that the engine has read: a MERGE without a match is an append.
func (s *Service) require(ctx context.Context, c wire.IcebergChange) error {
	if c.Asserted == 0 {
		return nil
	}
	tx := replica.TransactionOf(ctx)
	t, err := access.Resolve(ctx, tx.State(), c.Name, expr.At{}, access.Describe)
	if err != nil {
		return err
	}
	requirement := catalog.SnapshotRequirement{Table: t.ID, After: catalog.Version(c.Asserted)}
	tx.Requirements = append(tx.Requirements, requirement)
	if err := catalog.CheckRequirements(tx.State(), requirement); err != nil {
		return err
	}
	if c.Rollback != nil || !slices.ContainsFunc(c.Writes, mayHaveRead) { // a rollback conflicts with every change
		return nil
	}

	// An engine sends no condition, so rows count wherever they are added. Its own deletions conflict by row.
	read := readset.Whole(t, mvcc.DerivedRows)
	read.Removes = slices.ContainsFunc(c.Writes, func(w wire.IcebergWrite) bool {
		return mayHaveRead(w) && w.Snapshot.Operation != "append"
	})
	tx.AddReads(read)
	read.Version = requirement.After
	_, err = s.Engine.Committer().NewValidator([]readset.Read{read}).Validate(ctx, tx.Base())
	return err
}

// mayHaveRead reports whether a write may depend on the table's rows. A streaming job reads none, and a compaction
// changes none.
func mayHaveRead(w wire.IcebergWrite) bool { return w.Checkpoint == nil && !w.Snapshot.IsCompaction }

func (s *Service) rollBack(ctx context.Context, c wire.IcebergChange) error {
	if c.Rollback == nil {
		return nil
	}
	to, err := access.Resolve(ctx, s.Engine.Catalog.ViewIn(ctx), c.Name, expr.At{Version: c.Rollback.To}, access.Alter)
	if err := cmp.Or(s.checkTable(ctx, c), err); err != nil {
		return err
	}
	return replica.TransactionOf(ctx).RollBackTable(ctx, &catalog.RollbackTable{
		Name: c.Name, To: to.Version, IfVersion: catalog.Version(c.Rollback.From), ByEngine: true,
	})
}

func (s *Service) change(ctx context.Context, sess session.Session, c wire.IcebergChange) error {
	var err error
	if c.Create != nil {
		err = s.create(ctx, sess, c)
	} else {
		err = s.checkTable(ctx, c)
	}
	if err != nil {
		return err
	}
	for _, a := range c.Alter {
		a.Name = c.Name
		a.ValidatedAt = 0
		if err := s.Alter(ctx, sess, a); err != nil {
			return err
		}
	}
	if err := s.changeHistory(ctx, c); err != nil {
		return err
	}
	var earlier earlierWrites
	for i := range c.Writes {
		if err := s.write(ctx, sess, c, &c.Writes[i], &earlier); err != nil {
			return err
		}
	}
	return nil
}

// changeHistory sets and drops tags, and expires snapshots.
func (s *Service) changeHistory(ctx context.Context, c wire.IcebergChange) error {
	view := s.Engine.Catalog.ViewIn(ctx)
	for _, tag := range c.Tags {
		t, err := access.Resolve(ctx, view, c.Name, expr.At{}, access.Write.For(tablekind.NameVersion))
		if err != nil {
			return err
		}
		tag.Table = t.Name
		tag.At.Table = fmt.Sprint(t.ID)
		name := &catalog.NameVersion{NameVersion: tag}
		if _, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: name}); err != nil {
			return err
		}
	}
	if len(c.Expire) == 0 {
		return nil
	}
	if _, err := access.Resolve(ctx, view, c.Name, expr.At{}, access.Alter); err != nil {
		return err
	}
	expire := &catalog.ExpireSnapshots{Name: c.Name, Versions: c.Expire}
	_, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: expire})
	return err
}

// checkTable verifies that the table is as the gateway has seen it.
func (s *Service) checkTable(ctx context.Context, c wire.IcebergChange) error {
	t, err := access.Resolve(ctx, s.Engine.Catalog.ViewIn(ctx), c.Name, expr.At{}, access.Describe)
	switch {
	case err != nil:
		return err
	case c.Table != "" && c.Table != fmt.Sprint(t.ID):
		return fault.Errorf(fault.Conflict, "table %q was replaced concurrently", c.Name)
	case c.Schema != 0 && c.Schema != t.Schema.ID:
		return fault.Errorf(fault.Conflict, "table %q was altered concurrently", c.Name)
	}
	return nil
}

func (s *Service) create(ctx context.Context, sess session.Session, c wire.IcebergChange) error {
	create := &catalog.CreateTable{CreateTable: *c.Create}
	create.Name = c.Name
	if err := s.checkNew(ctx, sess, create.CreateTable); err != nil {
		return err
	}
	if create.Replace {
		if err := s.checkTable(ctx, c); err != nil {
			return err
		}
	} else if c.Table != "" {
		if err := s.checkStaged(ctx, c.Table); err != nil {
			return err
		}
		create.Reserved = tableID(c.Table)
	}
	_, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: create})
	return err
}

// checkNew rejects a table that is temporary, or whose name is taken by a table that it does not replace.
func (s *Service) checkNew(ctx context.Context, sess session.Session, c wire.CreateTable) error {
	if c.IfNotExists || naming.IsTemporary(c.Name) {
		return fault.Errorf(fault.Unsupported, "an Iceberg commit supports neither TEMPORARY nor IF NOT EXISTS")
	}
	if err := s.PrepareCreate(ctx, sess, c); err != nil {
		return err
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	_, isView := view.Namespace.View(c.Name)
	if _, err := view.Table(c.Name); (err == nil && !c.Replace) || isView {
		return namespace.ExistsError(c.Name)
	}
	return nil
}

// Stage returns the first version of a table that a later commit creates. The caller may then upload files for its id.
func (s *Service) Stage(ctx context.Context, sess session.Session, c wire.CreateTable) (*catalog.Snapshot, error) {
	if err := s.checkNew(ctx, sess, c); err != nil {
		return nil, err
	}
	r, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
	if err != nil {
		return nil, err
	}
	t, err := s.Engine.Catalog.View().FutureTable(c, r.Reserved)
	if err != nil {
		return nil, err
	}
	return t, s.markStaged(ctx, fmt.Sprint(t.ID))
}

// ChangeSchema handles wire.ActionIcebergNamespace.
func (s *Service) ChangeSchema(ctx context.Context, sess session.Session, req wire.ChangeSchema) (wire.None, error) {
	var changes []catalog.Change
	switch {
	case naming.IsTemporary(req.Name):
		return wire.None{}, fault.Errorf(fault.Unsupported, "schema %q is temporary", req.Name)
	case req.Drop:
		changes = append(changes, &catalog.DropSchema{Name: req.Name})
	case req.Create:
		view, err := s.Engine.Catalog.Read(ctx)
		if err != nil {
			return wire.None{}, err
		}
		if err := access.CheckSchemaSpelling(ctx, view, req.Name); err != nil {
			return wire.None{}, err
		}
		changes = append(changes, &catalog.CreateSchema{Name: req.Name})
	}
	if len(req.Properties) > 0 {
		changes = append(changes, &catalog.AlterSchema{Name: req.Name, Properties: req.Properties})
	}
	return wire.None{}, s.Transaction(ctx, sess, func(ctx context.Context, sess session.Session) error {
		for _, c := range changes {
			if _, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: c}); err != nil {
				return conflict.Final(err)
			}
		}
		return nil
	})
}

// SchemaProperties handles wire.ActionSchemaProperties.
func (s *Service) SchemaProperties(ctx context.Context, req wire.SchemaName) (wire.Properties, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return catalog.PropertiesOf(view, access.Caller(ctx, view), req.Name)
}
