package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/auditchain"
	"github.com/tarnlake/tarn/internal/objdef"
	"google.golang.org/grpc/tap"
)

const user = "ana"

// userGuard authenticates each call as the user.
var userGuard = auth.Guard{
	Own:   &auth.Principal{Name: user, Role: user, Via: auth.ViaToken, ID: user},
	State: func() auth.State { return auth.State{Tokens: map[string]auth.AccessToken{user: {}}} },
	Rank:  func(auth.Role) (auth.Role, bool) { return "", true },
	Now:   time.Now,
}

// rightsWork is the only client that changes the rules of a table, so it knows what the user may read.
type rightsWork struct {
	*work
	rng   *rand.Rand
	table string

	granted bool
	least   int64    // the row policy is n >= least
	changes []string // the texts of the acknowledged changes
}

func newRightsWork(w *work) *rightsWork {
	rng := rand.New(rand.NewPCG(w.c.seed, 290))
	return &rightsWork{work: w, rng: rng, table: tables[rng.IntN(len(tables))]}
}

// run changes the rules, and reads the table or a clone as the user after each change.
func (r *rightsWork) run() {
	ok := r.apply(catalog.ChangeRights{CreateRole: &objdef.CreateRole{Name: user, Role: wire.Role{Login: true}}}) &&
		r.apply(catalog.ChangeRights{Rules: &objdef.AlterRules{Name: r.table, CreatePolicy: r.newPolicy()}})
	for ; ok && !r.ended() && r.changeRules(); pause(r.rng, 12*time.Second) {
		acked := r.c.check.ackedBatches()
		if r.rng.IntN(6) > 0 {
			r.read("I27", r.table, acked)
			continue
		}
		name := fmt.Sprint(r.table, cloneMark, user, len(r.changes))
		if r.clone(r.rng, r.table, name, expr.At{}) {
			r.read("I28", name, acked)
		}
		r.drop(r.rng, name)
	}
}

func (r *rightsWork) newPolicy() *wire.Policy {
	r.least = r.rng.Int64N(10)
	return &wire.Policy{
		Name:     "own",
		Commands: wire.Select,
		Roles:    []string{user},
		Using:    expr.New(expr.Ge, expr.Col("n"), expr.Num(fmt.Sprint(r.least))),
	}
}

// changeRules grants or revokes SELECT, or changes the policy.
func (r *rightsWork) changeRules() bool {
	if r.granted && r.rng.IntN(2) == 0 {
		return r.apply(catalog.ChangeRights{Rules: &objdef.AlterRules{Name: r.table, AlterPolicy: r.newPolicy()}})
	}
	r.granted = !r.granted
	grant := objdef.GrantOn{
		Revoke:     !r.granted,
		Privileges: wire.Select,
		On:         objdef.OnTables,
		Names:      []string{r.table},
		Roles:      []string{user},
	}
	return r.apply(catalog.ChangeRights{Grant: &grant})
}

// apply repeats a change under one statement id, as a client does, and reports whether the change was acknowledged.
func (r *rightsWork) apply(change catalog.ChangeRights) bool {
	change.Text = fmt.Sprint("change of rights ", len(r.changes))
	acked := r.until(r.rng, func(ctx context.Context, l *process) error {
		return l.must(ctx, catalog.Command{Statement: change.Text, Change: &change})
	})
	if acked {
		r.changes = append(r.changes, change.Text)
	}
	return acked
}

// read reads a table as the user on any node, and checks that the result follows the rules. acked has the batches that
// the table must have.
func (r *rightsWork) read(invariant, table string, acked []batchID) {
	var got map[batchID][]int64 // nil: refused
	if !r.until(r.rng, func(ctx context.Context, l *process) (err error) {
		got, err = rowsOfUser(ctx, l, table)
		return err
	}) {
		return
	}
	r.c.check.note("reads as a user")
	if allowed := got != nil; allowed != r.granted {
		r.c.check.fail(invariant, "%s after %d changes of rights: allowed is %v; want %v",
			table, len(r.changes), allowed, r.granted)
		return
	}
	for _, b := range slices.AppendSeq(acked, maps.Keys(got)) {
		if !r.granted || b.table != r.table || (got[b] == nil && r.c.check.isErasing(b)) {
			continue
		}
		if rows := slices.Sorted(slices.Values(got[b])); !slices.Equal(rows, r.visible(b)) {
			r.c.check.fail(invariant, "%s with the policy n >= %d: batch %d of %s has rows %v of %d",
				table, r.least, b.seq, b.producer, rows, b.rows())
		}
	}
}

// visible returns the rows of a batch that pass the policy.
func (r *rightsWork) visible(b batchID) (rows []int64) {
	for n := r.least; n < b.rows(); n++ {
		rows = append(rows, n)
	}
	return rows
}

// rowsOfUser reads a table as the user. It returns nil if the read is refused.
func rowsOfUser(ctx context.Context, l *process, table string) (map[batchID][]int64, error) {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return nil, err
	}
	asUser, err := userGuard.Tap(ctx, &tap.Info{FullMethodName: "/arrow.flight.protocol.FlightService/DoGet"})
	if err != nil {
		return nil, err
	}
	q := allRows(table)
	snap, err := access.Query(asUser, view, q)
	if fault.IsCode(err, fault.TableNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return scanRows(ctx, l, snap, q)
}

// checkAudit checks the audit chain on each node (I29). Each chain must contain the head of the chain that was read
// before.
func (r *rightsWork) checkAudit() {
	var before auditchain.Verified
	for _, l := range r.c.serving() {
		view, err := l.catalog().Read(r.c.ctx)
		if !r.c.check.must("reading", err) {
			return
		}
		page := wire.AuditPage{Entries: view.AuditLog().Sealed(), Head: view.AuditLog().Head}
		before, err = auditchain.Verify(func(yield func(wire.AuditPage, error) bool) { yield(page, nil) }, before.Head)
		var recorded []string
		for _, e := range page.Entries {
			if e.Change == "access change" || e.Change == "table rights" {
				recorded = append(recorded, slices.Repeat([]string{e.Detail}, int(e.Times))...)
			}
		}
		if err != nil || !slices.Equal(recorded, r.changes) {
			r.c.check.fail("I29", "node %s has recorded %q for %d changes of rights: %v",
				l.node.id, recorded, len(r.changes), err)
		}
	}
}

func (k *checker) ackedBatches() []batchID {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.done))
}

// isErasing reports whether the deletion of a batch has begun.
func (k *checker) isErasing(b batchID) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, begun := k.erase[b]
	return begun
}
