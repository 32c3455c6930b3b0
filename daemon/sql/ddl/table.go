package ddl

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Register adds the actions on tables and sequences that need no SQL.
func (s *Tables) Register(h action.Handlers) {
	action.HandleInSession(h, wire.ActionDropTable, s.Drop)
	action.HandleInSession(h, wire.ActionUndropTable, s.Undrop)
	action.HandleInSession(h, wire.ActionRollback, s.Rollback)
	clone := func(ctx context.Context, sess session.Session, req wire.CloneTable) (wire.TableInfo, error) {
		if err := s.CheckSpelling(ctx, req.As, ""); err != nil {
			return wire.TableInfo{}, err
		}
		return s.Clone(ctx, sess, req)
	}
	action.HandleInSession(h, wire.ActionClone, clone)
	action.Handle(h, wire.ActionNextValues, s.nextValues)
	action.HandleInSession(h, wire.ActionSetValue, s.setValue)
}

// Create validates and creates a table.
func (s *Tables) Create(ctx context.Context, sess session.Session, req wire.CreateTable) (wire.TableInfo, error) {
	if err := s.CheckCreate(ctx, req); err != nil {
		return wire.TableInfo{}, err
	}
	if err := s.CheckReplace(ctx, sess, req); err != nil {
		return wire.TableInfo{}, err
	}
	req.Options = s.storable(ctx, req.Options)
	return s.commit(ctx, sess, &catalog.CreateTable{CreateTable: req})
}

// commit proposes a change, and describes its table.
func (s *Tables) commit(ctx context.Context, sess session.Session, c catalog.Change) (wire.TableInfo, error) {
	r, err := action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: c})
	if err != nil {
		return wire.TableInfo{}, err
	}
	return s.describeResult(ctx, r)
}

// describeResult describes the table of a command's result as the caller sees it now. With IF NOT EXISTS it may be the
// table of another user, and with a repeated statement id the table of another command.
func (s *Tables) describeResult(ctx context.Context, r catalog.Result) (wire.TableInfo, error) {
	if r.Table == nil {
		return wire.TableInfo{}, fault.Errorf(fault.InvalidArgument, "the statement id belongs to another command").
			WithHint("send a new id in the header %s with each statement", transport.StatementHeader)
	}
	view := s.engine.Catalog.ViewIn(ctx)
	if r.Duplicate && !access.Of(ctx, view, r.Table).IsVisible() {
		return wire.TableInfo{}, fault.ResultLost(errors.New("your privileges on its table have been revoked since"))
	}
	info := planner.InfoFor(ctx, view, r.Table)
	info.Rewrite = planner.RewriteFor(ctx, view, r.Table)
	return info, nil
}

// Alter validates and applies a change of a table or view.
func (s *Tables) Alter(ctx context.Context, sess session.Session, req wire.AlterTable) (wire.TableInfo, error) {
	if i := req.AddIndex; i != nil {
		req.AddIndex = &s.storable(ctx, wire.TableOptions{Indexes: []wire.Index{*i}}).Indexes[0]
	}
	if k := req.AddForeignKey; k != nil {
		req.AddForeignKey = &s.storable(ctx, wire.TableOptions{ForeignKeys: []wire.ForeignKey{*k}}).ForeignKeys[0]
	}
	req.IndexesOldRows = s.MayRewrite() && (req.AddIndex != nil || req.Options != nil)
	if err := s.checkAlter(ctx, req); err != nil {
		return wire.TableInfo{}, err
	}
	if t := s.repartitioned(ctx, req); t != nil {
		changes := []catalog.RewriteChange{{PartitionBy: req.PartitionBy}}
		return s.Rewrite(ctx, sess, t, catalog.Rewrite{Changes: changes})
	}

	if typed, err := s.services.TypedTopic(ctx, req); err != nil {
		return wire.TableInfo{}, err
	} else if typed != nil {
		return s.Create(ctx, sess, *typed)
	}

	if err := s.checkDependentsAcceptType(ctx, sess, req); err != nil {
		return wire.TableInfo{}, err
	}
	r, err := s.proposeAlter(ctx, sess, req)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if r.Table == nil { // a view
		return wire.TableInfo{Name: cmp.Or(req.RenameTo, req.Name)}, nil
	}

	return s.describeResult(ctx, r)
}

// checkAlter makes the checks of a change that need neither its rows nor its dependents.
func (s *Tables) checkAlter(ctx context.Context, req wire.AlterTable) error {
	if err := access.Authorize(ctx, req.Name, access.Alter); err != nil {
		return err
	}
	if err := checkNewName(ctx, req.Name, req.RenameTo); err != nil {
		return err
	}
	if req.Add != nil {
		if err := checkZones(*req.Add); err != nil {
			return err
		}
		if err := s.checkTable(wire.CreateTable{Fields: []schema.Field{*req.Add}}); err != nil {
			return err
		}
	}
	if err := s.checkTable(wire.CreateTable{PartitionBy: req.PartitionBy, SortBy: req.SortBy}); err != nil {
		return err
	}
	if req.Comment != nil {
		if err := s.checkTable(wire.CreateTable{Options: wire.TableOptions{Comment: *req.Comment}}); err != nil {
			return err
		}
	}
	if c := req.Column; c != nil && c.Comment != nil {
		if err := s.checkTable(wire.CreateTable{Fields: []schema.Field{{Name: c.Name, Doc: *c.Comment}}}); err != nil {
			return err
		}
	}
	if req.Widen != nil {
		if to, err := schema.ParseType(req.Widen.Type); err == nil { // the catalog rejects others
			if err := checkZones(schema.Field{Name: req.Widen.Column, Type: to}); err != nil {
				return err
			}
		}
	}

	if t, err := access.Resolve(ctx, s.engine.Catalog.View(), req.Name, expr.At{}, access.Alter); err == nil {
		if err := checkChange(t, req); err != nil {
			return err
		}
		if bytes := addedBytes(t, req); bytes > 0 {
			if err := s.CheckRoom(ctx, t.Name, bytes); err != nil {
				return err
			}
		}
	}

	if req.Options != nil {
		if err := s.checkTable(wire.CreateTable{Options: *req.Options}); err != nil {
			return err
		}
		if err := s.checkStorageClass(ctx, req.Name, *req.Options); err != nil {
			return err
		}
	}
	return nil
}

// checkNewName authorizes the new name of a table or view, if there is one. A permanent table cannot become temporary,
// because it would then be dropped without a chance to undrop it.
func checkNewName(ctx context.Context, name, to string) error {
	if to == "" {
		return nil
	}
	if naming.TemporarySchema(to) != naming.TemporarySchema(name) {
		return fault.Errorf(fault.Unsupported, "%q cannot be moved into or out of a temporary schema", name).
			WithHint("copy it with CREATE TABLE … AS SELECT")
	}
	return access.Authorize(ctx, to, access.Alter)
}

// proposeAlter changes a table. It validates the rows against a new constraint first, and again if rows are added
// concurrently.
func (s *Tables) proposeAlter(
	ctx context.Context, sess session.Session, req wire.AlterTable,
) (r catalog.Result, _ error) {
	if req.AddForeignKey != nil || req.ValidateConstraint != "" || s.altersForeignKey(ctx, req) {
		return s.proposeChecked(ctx, sess, (*catalog.AlterTable)(&req))
	}

	rows := &validation{s, map[catalog.SegmentID]bool{}}
	contender := conflict.NewContender(conflict.Commit, s.engine.Ingester().Leases)
	err := contender.Retry(ctx, func(ctx context.Context) (err error) {
		changed := req
		if err := s.checkNewKey(ctx, contender, &changed); err != nil {
			return conflict.Final(err)
		}
		if err := rows.run(ctx, sess, &changed); err != nil {
			return conflict.Final(err)
		}
		r, err = action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: (*catalog.AlterTable)(&changed)})
		if changed.ValidatedAt == req.ValidatedAt { // nothing was validated, so the command would be the same
			return conflict.Final(err)
		}
		return err
	})
	return r, err
}

// checkNewKey checks that the rows satisfy a new primary or unique key, and then sets ValidatedAt. Each attempt reads
// all rows, so the contender may have to pause the table's writers.
func (s *Tables) checkNewKey(ctx context.Context, contender *conflict.Contender, req *wire.AlterTable) error {
	if req.Options == nil && req.AddIndex == nil && req.AlterConstraint == nil {
		return nil
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Alter)
	if err != nil {
		return nil // the catalog reports the error
	}
	key := newKey(view, t, *req)
	if key == nil {
		return nil
	}

	contender.AddTable(t.ID)
	req.ValidatedAt = int64(t.Version)
	for seg := range t.InVaults() {
		if seg.IsArchived() {
			return fault.Errorf(fault.Archived, "table %q has archived rows, whose keys cannot be compared", t.Name).
				WithHint("restore the archived rows: tarn tier restore %s --for 7d", fault.ShellWord(t.Name))
		}
	}
	isKey := func(field int32) bool { return slices.Contains(key.Names(), planner.ColumnName(t, field)) }
	if err := s.services.Auditor.RecordColumns(ctx, s.engine.Catalog.ViewIn(ctx), t, isKey); err != nil {
		// the error quotes a duplicate
		return err
	}
	return s.engine.Ingester().CheckKey(ctx, t, key)
}

// newKey returns the key that a change of table t begins to enforce. It returns nil if there is none, or if the catalog
// will reject the change.
func newKey(view *catalog.State, t *catalog.Snapshot, req wire.AlterTable) *keys.Columns {
	if req.Options == nil {
		next, err := view.Preview(t.Name, req)
		if err != nil {
			return nil
		}
		for _, i := range next.ConstraintsAfter(t.Schema.ID).Unique {
			return keys.OfIndex(t, i)
		}
		return nil
	}

	names := req.Options.PrimaryKey
	isInvalid := func(name string) bool {
		i := t.Schema.Index(name)
		return i < 0 || !index.Bounded(t.Schema.Fields[i].Type)
	}
	if len(names) == 0 || slices.Equal(t.Options.PrimaryKey, names) || slices.ContainsFunc(names, isInvalid) {
		return nil
	}
	return keys.New(t, names)
}

// Drop drops a table.
func (s *Tables) Drop(ctx context.Context, sess session.Session, req wire.DropTable) (wire.None, error) {
	if err := access.Authorize(ctx, req.Name, access.Alter); err != nil {
		return wire.None{}, err
	}
	drop := catalog.DropTable{Name: req.Name, IfVersion: catalog.Version(req.IfVersion), Cascade: req.Cascade}
	if req.IfVersion != 0 {
		id, err := strconv.ParseInt(req.ID, 10, 64)
		if err != nil {
			return wire.None{}, fault.Errorf(fault.InvalidArgument, "table id %q is not a number", req.ID)
		}
		drop.ID = catalog.TableID(id)
	}
	_, err := action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: &drop})
	isCommitted := err == nil && replica.TransactionOf(ctx) == nil
	if isCommitted {
		s.engine.Sweeper.Sweep(context.WithoutCancel(ctx), s.engine.Catalog.View())
	}
	return wire.None{}, err
}

// Undrop restores a dropped table.
func (s *Tables) Undrop(ctx context.Context, sess session.Session, req wire.UndropTable) (wire.TableInfo, error) {
	if err := access.Authorize(ctx, req.Name, access.Alter); err != nil {
		return wire.TableInfo{}, err
	}
	if err := checkNewName(ctx, req.Name, req.As); err != nil {
		return wire.TableInfo{}, err
	}
	if err := s.checkUndropSpelling(ctx, req); err != nil {
		return wire.TableInfo{}, err
	}
	return s.commit(ctx, sess, &catalog.UndropTable{Name: req.Name, As: req.As})
}

// resolveNamed is action.Resolve for a command that names its table. A table id in at would override the name, so
// that the rights on another table were checked.
func (s *Tables) resolveNamed(ctx context.Context, name string, at expr.At, p access.Need) (*catalog.Snapshot, error) {
	t, err := action.Resolve(ctx, s.engine.Catalog, name, at, p)
	if err == nil && at.Table != "" && t.Name != name {
		return nil, fault.Errorf(fault.InvalidArgument, "table %q does not have the id %s", name, at.Table).
			WithHint("give only the version or the time")
	}
	return t, err
}

// Rollback rolls back a table to an earlier version.
func (s *Tables) Rollback(ctx context.Context, sess session.Session, req wire.RollbackTable) (wire.TableInfo, error) {
	before, err := s.resolveNamed(ctx, req.Name, req.To, access.Alter)
	if err != nil {
		return wire.TableInfo{}, err
	}
	r, err := s.proposeChecked(ctx, sess, &catalog.RollbackTable{Name: req.Name, To: before.Version})
	if err != nil {
		return wire.TableInfo{}, err
	}
	return s.describeResult(ctx, r)
}

// cloneSource returns the table version that a clone copies.
func (s *Tables) cloneSource(ctx context.Context, req wire.CloneTable) (*catalog.Snapshot, error) {
	from, err := s.resolveNamed(ctx, req.Name, req.At, access.Read)
	if err == nil {
		err = s.services.CheckPopulated(s.engine.Catalog.ViewIn(ctx), from)
	}
	if err == nil && !req.At.IsPinned() {
		err = planner.CheckReplicas(ctx, s.engine.Catalog.ViewIn(ctx), from.Name)
	}
	if err != nil || req.At != (expr.At{}) || !from.Options.View.IsAdditive() {
		return from, err
	}
	if err := s.services.StorePending(ctx, from); err != nil {
		return nil, err
	}
	return s.resolveNamed(ctx, req.Name, req.At, access.Read)
}

// Clone creates a zero-copy clone of a table.
func (s *Tables) Clone(ctx context.Context, sess session.Session, req wire.CloneTable) (wire.TableInfo, error) {
	if err := access.Authorize(ctx, req.As, access.Alter); err != nil {
		return wire.TableInfo{}, err
	}
	from, err := s.cloneSource(ctx, req)
	if err != nil {
		return wire.TableInfo{}, err
	}
	bytes := int64(len(from.Schemas))*catalog.SchemaBytes(from.Schema.Fields) + catalog.OptionsBytes(from.Options)
	if err := s.CheckRoom(ctx, req.As, bytes); err != nil {
		return wire.TableInfo{}, err
	}
	clone := &catalog.CloneTable{Name: req.Name, As: req.As, At: from.Version}
	if by := tablerules.PolicyOf(from.Options); req.At != (expr.At{}) && by != nil && by.Delete > 0 {
		clone.KeepOld = true
	}
	// The owner of the clone can remove its tags.
	err = s.services.Auditor.RecordColumns(ctx, s.engine.Catalog.ViewIn(ctx), from, func(int32) bool { return true })
	if err != nil {
		return wire.TableInfo{}, err
	}
	info, err := s.commit(ctx, sess, clone)
	if err != nil || req.At == (expr.At{}) {
		return info, err
	}
	return info, s.services.ForgetLoadsAfter(ctx, req.As, from.Commit.Time)
}
