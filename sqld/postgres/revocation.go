package postgres

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// The node cancels a running scan after a revocation. But a cursor or suspended portal may have rows that are already sorted or
// buffered, so its query is authorized again before it continues.

// authorizationTime is the time for which a portal's authorization is valid.
const authorizationTime = 500 * time.Millisecond

// authorization is the state of a started portal's privilege checks.
type authorization struct {
	at      time.Time
	isAdmin bool
	rules   *wire.RightsList // of a portal outside a transaction; nil: not recorded
}

// reauthorize rejects further rows of a started query whose user has lost access. Planning the query again detects a missing privilege,
// and in a transaction also changed policies and masks.
func (p *portal) reauthorize() error {
	a := &p.authorization
	if p.rows == nil || p.ended || p.job.verb != "SELECT" || p.job.changes != "" || time.Since(a.at) < authorizationTime {
		return nil
	}
	now := time.Now()
	ctx, err := p.within()
	if err == nil && a.rules != nil {
		err = p.compareRules(ctx)
	}
	if err == nil && !a.isAdmin { // an administrator's cursor outlives DROP TABLE
		_, err = p.job.schema(ctx)
	}
	if err == nil {
		a.at = now
	}
	return err
}

// recordRules stores the user's roles, policies and masks for a portal that has no transaction.
func (p *portal) recordRules() (err error) {
	if a := &p.authorization; a.rules == nil && (p.hold || p.session.tx.node == nil) {
		a.rules, a.isAdmin, err = p.session.rules(p.ctx)
	}
	return err
}

func (p *portal) compareRules(ctx context.Context) error {
	rules, isAdmin, err := p.session.rules(ctx)
	if err != nil || isAdmin || reflect.DeepEqual(rules, p.authorization.rules) {
		p.authorization.isAdmin = isAdmin
		return err
	}
	return fault.Errorf(fault.PermissionDenied, "the roles, policies or masks of %s have changed since the cursor was opened", p.session.user).
		WithHint("close the cursor, and open it again")
}

// rules returns the roles, policies and masks that apply to the session's user. It omits the privileges, which change with each new table.
func (s *session) rules(ctx context.Context) (rules *wire.RightsList, isAdmin bool, _ error) {
	list, err := client.Call(ctx, s.node, wire.ActionRights, wire.None{})
	if err != nil {
		return nil, false, err
	}
	list.Grants = nil
	if slices.ContainsFunc(list.Roles, func(r wire.RoleInfo) bool { return r.Name == string(credential.Admin) }) {
		return &wire.RightsList{}, true, nil
	}
	return &list, false, nil
}
