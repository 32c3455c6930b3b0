package ddl

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
)

// proposeChecked proposes a change after which the rows may violate a foreign key: a new key, or a rollback.
func (s *Tables) proposeChecked(
	ctx context.Context, sess session.Session, c catalog.Change,
) (r catalog.Result, _ error) {
	contender := conflict.NewContender(conflict.Commit, s.engine.Ingester().Leases)
	err := contender.Retry(ctx, func(ctx context.Context) error {
		cmd := catalog.Command{Change: c}
		validations, err := s.checkForeignKeys(ctx, cmd)
		if err != nil {
			return conflict.Final(err)
		}
		if validations == nil || replica.TransactionOf(ctx) != nil { // a transaction's commit checks again
			r, err = action.Propose(ctx, sess, s.engine.Catalog, cmd)
			return conflict.Final(err)
		}

		for _, v := range validations {
			contender.AddTable(v.Table)
		}
		checked := &catalog.Transaction{Validations: validations, Changes: []catalog.Command{cmd}, HasResult: true}
		r, err = action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: checked})
		return err
	})
	return r, err
}

func (s *Tables) altersForeignKey(ctx context.Context, req wire.AlterTable) bool {
	if req.AlterConstraint == nil {
		return false
	}
	t, err := action.Resolve(ctx, s.engine.Catalog, req.Name, expr.At{}, access.Alter)
	isNamed := func(k wire.ForeignKey) bool { return k.Name == req.AlterConstraint.Name }
	return err == nil && slices.ContainsFunc(t.Options.ForeignKeys, isNamed)
}

func (s *Tables) checkForeignKeys(ctx context.Context, cmd catalog.Command) ([]catalog.Validation, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer s.engine.InUse.Keep(view)()
	trial := s.engine.Catalog.Try(ctx, view, cmd)
	if trial == nil { // the catalog gives the reason
		return nil, nil
	}
	return s.engine.Ingester().ForeignKeys.Check(trial.In(ctx), trial.State().ReferencesSince(view))
}

// storable drops NOT ENFORCED until an upgrade is finalized. No constraint is enforced then, and the clause cannot be
// stored, but a script must be able to have it on both sides of the finalization.
func (s *Tables) storable(ctx context.Context, o wire.TableOptions) wire.TableOptions {
	if s.engine.Catalog.ViewIn(ctx).EnforcesConstraints() {
		return o
	}
	o.Indexes = slices.Clone(o.Indexes)
	for i := range o.Indexes {
		o.Indexes[i].NotEnforced = false
	}
	o.ForeignKeys = slices.Clone(o.ForeignKeys)
	for i := range o.ForeignKeys {
		o.ForeignKeys[i].NotEnforced = false
	}
	return o
}
