package session

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// CheckWriter rejects a caller who is neither a writer nor a user, or was revoked during the call.
func CheckWriter(ctx context.Context) error {
	return auth.CheckRoleOrUser(ctx, auth.Writer, "a statement that changes tables")
}

// User returns the user whose memory and worker quota a request uses: the owner of its token or certificate. It is ""
// for a node; see Session.QuotaUser.
func User(ctx context.Context) string {
	caller, _ := auth.PrincipalOf(ctx)
	if caller.Role == auth.Node {
		return ""
	}
	return caller.User()
}

// IsRevocable reports whether a caller can lose privileges while its token or certificate stays valid.
func IsRevocable(ctx context.Context) bool {
	p, guarded := auth.PrincipalOf(ctx)
	return guarded && p.Issued() != auth.Admin
}

// Quorum keeps the local catalog current during a long result. A node that is cut off would otherwise miss a
// revocation. The zero value checks nothing. It is not safe for concurrent use.
type Quorum struct {
	catalog   *replica.Catalog
	confirmed time.Time // when the local catalog was last known to be current
}

// NewQuorum returns the Quorum for a result that begins now. If c is nil, it checks nothing.
func (s Session) NewQuorum(c *replica.Catalog) Quorum {
	if s.IsDiagnostic {
		return Quorum{}
	}
	return Quorum{c, time.Now()}
}

// Confirm makes a linearizable read, at most once in wire.ReadCheckInterval. It pauses during an election, and fails
// with fault.Unavailable if there is no quorum.
func (q *Quorum) Confirm(ctx context.Context) error {
	now := time.Now()
	if q.catalog == nil || now.Sub(q.confirmed) < wire.ReadCheckInterval {
		return nil
	}
	if !IsRevocable(ctx) {
		return nil
	}

	q.confirmed = now
	_, err := q.catalog.Read(replica.OutsideTransaction(ctx))
	return err
}
