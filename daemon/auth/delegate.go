package auth

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Delegates records the callers on whose behalf tarn-sqld runs statements. tarn-sqld sends the delegation id in the
// header transport.DelegateHeader, and has the caller's rights until the statement ends. So it needs no rights of its
// own.
type Delegates struct {
	mu   sync.Mutex
	byID map[string]Principal
}

// Begin returns a random delegation id with which tarn-sqld acts as the principal p, and a function that invalidates
// the id.
func (d *Delegates) Begin(p Principal) (id string, end func()) {
	id = rand.Text()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byID == nil {
		d.byID = map[string]Principal{}
	}
	d.byID[id] = p
	return id, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.byID, id)
	}
}

// caller returns the principal on whose behalf tarn-sqld makes a gRPC call, from the call's delegation id header.
func (d *Delegates) caller(ctx context.Context) (Principal, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range metadata.ValueFromIncomingContext(ctx, transport.DelegateHeader) {
		if p, ok := d.byID[id]; ok {
			return p, nil
		}
	}
	return Principal{}, fault.Errorf(fault.Unauthenticated, "the call does not belong to a running statement")
}

// AsOwner returns a context for the query of a view that runs as its owner, whose credential has a name and a role. It
// may only read. No client has the principal's ID, so the query gets a separate tarn-sqld process.
func AsOwner(ctx context.Context, name string, role Role) context.Context {
	if IsLocalClient(ctx) || IsAnonymous(ctx) {
		return ctx
	}
	reader, _ := PrincipalOf(ctx)
	owner := Principal{
		Name: name,
		Role: Reader,
		As:   role,
		Via:  ViaView,
		ID:   "owner " + string(role) + " " + name,
		For:  reader.User(),
	}
	if role.IsUser() {
		owner.Role = role // system tables need a built-in role, which a view does not lend
	}
	return Actor{owner}.In(ctx)
}

// WithCurrentUser sets the value of current_user in the queries of a context from AsOwner. It grants nothing.
func WithCurrentUser(owner context.Context, user string) context.Context {
	p, guarded := PrincipalOf(owner)
	if !guarded {
		return owner
	}
	p.CurrentUser = user
	return Actor{p}.In(owner)
}

// AsWebhook returns a context for the queries of a webhook, which reads with the rights of a role.
func AsWebhook(ctx context.Context, webhook string, role Role) context.Context {
	return Actor{Principal{
		Name: "webhook " + webhook,
		Role: role,
		ID:   "webhook " + string(role) + " " + webhook,
	}}.In(ctx)
}

// AsJob returns a context for a run of a job, such as a "copy job" or a "task", which has the privileges of its owner's
// credential.
func AsJob(ctx context.Context, kind, name string, role Role) context.Context {
	p := Principal{Name: name, Role: role, Via: kind, IsJob: true, ID: "of " + string(role) + " " + name}
	return Actor{p.withRank("")}.In(ctx)
}

// WithRank gives the user of a context from AsJob the highest built-in role of which the user is a member. Without it,
// the job may do only what grants decide.
func WithRank(job context.Context, rank Role) context.Context {
	p, _ := PrincipalOf(job)
	return Actor{p.withRank(rank)}.In(job)
}

// withRank sets Role and As of a user's principal. rank may be "".
func (p Principal) withRank(rank Role) Principal {
	if user := p.Issued(); user.IsUser() {
		p.As = user
		p.Role = cmp.Or(rank, user)
	}
	return p
}

// nodeItself takes the place of the principal in a context, so that a derived context with a principal loses the mark.
type nodeItself struct{}

// AsNode marks a context as the node's own work, which may use stored system tables and all temporary tables, and
// whose reads are not audited. Every other context is checked like a client's call. Never run a user's SQL in it.
func AsNode(ctx context.Context) context.Context {
	return Actor{nodeItself{}}.In(ctx)
}

// IsNode reports whether a context has the mark of AsNode.
func IsNode(ctx context.Context) bool { return ctx.Value(principalKey{}) == nodeItself{} }

// localClient takes the place of the principal in a context, like nodeItself.
type localClient struct{}

// AsLocalClient marks a context as a call that a node without logins has admitted. It has the rights of an
// administrator.
func AsLocalClient(ctx context.Context) context.Context {
	return Actor{localClient{}}.In(ctx)
}

// IsLocalClient reports whether a context has the mark of AsLocalClient.
func IsLocalClient(ctx context.Context) bool { return ctx.Value(principalKey{}) == localClient{} }

// IsAnonymous reports whether a context has neither a principal nor the mark of AsNode or AsLocalClient. Such a context
// has no rights, so that code which loses its caller fails.
func IsAnonymous(ctx context.Context) bool { return ctx.Value(principalKey{}) == nil }

// CheckOwner rejects the owner of a job if it is a credential with the role writer, and no valid token or certificate
// has its name.
func (s State) CheckOwner(now time.Time, name string, role Role) error {
	isValid := role != Writer
	for _, t := range s.Tokens {
		isValid = isValid || (t.Name == name && t.Role == role && !expired(t.Expires, now))
	}
	for _, c := range s.Certificates {
		isValid = isValid || (c.Name == name && c.Role == role && !c.Revoked && !expired(c.Expires, now))
	}
	if isValid {
		return nil
	}
	return fault.Errorf(fault.Unauthenticated, "the owner's credential %s was revoked or has expired", name).
		WithHint("tarn token create %s --role writer", name)
}

// IsDelegated reports whether tarn-sqld makes a call on behalf of a statement. In a cluster, the header alone proves
// nothing, because any client can send it.
func IsDelegated(ctx context.Context) bool {
	if g, guarded := ctx.Value(guardKey{}).(*Guard); guarded {
		return g.Delegates != nil
	}
	return len(metadata.ValueFromIncomingContext(ctx, transport.DelegateHeader)) > 0
}
