package commit

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
)

// EnforceFunc runs the actions of foreign keys in a trial that has applied a write, and then checks the keys. It
// returns the validations for the commit. effect may be nil, which triggers no action.
type EnforceFunc func(ctx context.Context, trial *replica.Transaction, effect *catalog.RowEffect) (
	[]catalog.Validation, error)

// needsTrial reports whether a draft may violate an enforced foreign key.
func (d *Draft) needsTrial(ctx context.Context, view *catalog.State) bool {
	if replica.IsTrial(ctx) {
		return false
	}
	if d.Create != nil {
		return len(d.Create.Options.ForeignKeys) > 0
	}
	deletes := d.Delete != nil || len(d.Remove) > 0
	return view.TableStore.HasEnforcedKeys(d.Table, deletes /* asParent */)
}

// proposeEnforcing is Propose for a draft, with the checks and actions of its foreign keys.
func (w *Write) proposeEnforcing(ctx context.Context, d *Draft, contender *conflict.Contender) (catalog.Result, error) {
	if !d.needsTrial(ctx, w.c.Catalog.ViewIn(ctx)) {
		return w.proposeTogether(ctx, d, nil, nil, contender)
	}
	newest, err := w.c.Catalog.Read(ctx)
	if err != nil {
		return catalog.Result{}, err
	}
	trial := w.c.Catalog.Try(ctx, newest, d.Command())
	if trial == nil { // the catalog gives the reason
		return w.proposeTogether(ctx, d, nil, nil, contender)
	}

	validations, err := w.c.Enforce(ctx, trial, d.Effect)
	var actions []catalog.Command
	for _, action := range trial.Changes() {
		actions = append(actions, catalog.Command{Change: action.Change})
		for _, stripe := range action.NewStripes() {
			w.own(ownedFile{NewStripe: *stripe, isForOneProposal: true})
		}
	}
	if err != nil {
		return catalog.Result{}, err
	}
	if replica.TransactionOf(ctx) != nil { // its commit checks the keys against the cluster's state
		return w.proposeTogether(ctx, d, actions, nil, contender)
	}
	d.hasReadOthers = true
	return w.proposeTogether(ctx, d, actions, validations, contender)
}

// proposeTogether proposes a draft with its companion and with the actions that it triggers, as one command.
func (w *Write) proposeTogether(
	ctx context.Context, d *Draft, actions []catalog.Command, validations []catalog.Validation,
	contender *conflict.Contender,
) (catalog.Result, error) {
	steps := append([]catalog.Command{d.Command()}, actions...)
	if d.Companion != nil {
		steps = append(steps, d.Companion.Command())
	}
	if replica.TransactionOf(ctx) != nil {
		return w.proposeEach(ctx, steps)
	}

	for _, v := range validations {
		contender.AddTable(v.Table)
	}
	if len(steps) == 1 {
		d.Validations = slices.Concat(d.Validations, validations)
		return w.Propose(ctx, d.Command())
	}
	d.hasReadOthers = true
	all := &catalog.Transaction{Validations: validations, Changes: steps, HasResult: true}
	r, err := w.Propose(ctx, catalog.Command{Change: all, Statement: rand.Text()})
	r.Duplicate = false // only this write has the id
	return r, err
}

// proposeEach applies commands to a transaction, and returns the result of the first.
func (w *Write) proposeEach(ctx context.Context, steps []catalog.Command) (catalog.Result, error) {
	first, err := w.Propose(ctx, steps[0])
	for i := 1; i < len(steps) && err == nil; i++ {
		_, err = w.Propose(ctx, steps[i])
	}
	return first, err
}
