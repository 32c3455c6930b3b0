package gateway

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

// identify authenticates credentials and returns their user, or an *s3.Error. The result is cached for only a second,
// so that a revocation also stops reads from the gateway's caches.
func (g *Gateway) identify(ctx context.Context, claim wire.Claim) (wire.User, error) {
	key := sha256.Sum256(fmt.Appendf(nil, "%q", claim))
	user, err := g.users.get(ctx, string(key[:]), recently, func(ctx context.Context) (wire.User, error) {
		return ask(ctx, wire.User{}, g.lake.Identify, claim)
	})
	switch {
	case err != nil:
		return wire.User{}, err
	case user.Expired:
		return wire.User{}, s3.Errorf(s3.ExpiredToken, "%s", user.Refusal)
	case user.Mismatch:
		return wire.User{}, s3.MismatchV2(claim)
	case user.Refusal != "" && g.cluster.OnlyFor != "":
		return wire.User{}, s3.UnknownKey(claim.KeyID,
			fmt.Sprintf("this gateway serves only the valid credentials of its own token, %s", g.cluster.OnlyFor))
	case user.Refusal != "":
		return wire.User{}, s3.UnknownKey(claim.KeyID, user.Refusal)
	}
	return user, nil
}

// anonymous is the user of a request without credentials. A node allows it only to read public objects.
var anonymous = wire.User{ID: transport.Anonymous, Name: transport.Anonymous}

// s3User returns the user of an S3 request, and its verified signature if it needs one. If the cluster has no tokens,
// it returns the zero User.
func (g *Gateway) s3User(r *http.Request, q *s3.Request) (wire.User, *s3.Signature, error) {
	if g.cluster.Open {
		return wire.User{}, nil, nil
	}
	if q.IsPublicRead() {
		return anonymous, nil, nil
	}
	s, err := q.ParseSignature(g.cfg.now())
	if err != nil {
		return wire.User{}, nil, err
	}
	user, err := g.signer(r, s)
	return user, s, err
}

// catalogSigner returns the user who has signed a request to the catalog, for any service.
func (g *Gateway) catalogSigner(r *http.Request) (wire.User, error) {
	s, err := s3.ParseSignature(r, "", g.cfg.now())
	if err != nil {
		return wire.User{}, err
	}
	return g.signer(r, s)
}

// signer verifies the signature of a request, and returns its user.
func (g *Gateway) signer(r *http.Request, s *s3.Signature) (wire.User, error) {
	claim := s.Claim()
	user, err := g.identify(r.Context(), claim)
	if err != nil {
		return wire.User{}, err
	}
	if claim.SignatureV2 != "" { // the node has verified it
		return user, nil
	}
	if err := s.Verify(r, user.SigningKey); err != nil {
		return wire.User{}, err
	}
	return user, nil
}

// requestBytes is the memory that a request may hold while its client does not read.
const requestBytes = 1 << 20

// admit counts an authenticated request and its connection toward the user's shares. Both end when the user's token
// does. A user with too many requests waits for a while.
func (g *Gateway) admit(r *request) error {
	r.leave() // of the first attempt
	r.leave = func() {}
	conn := g.port.FindHTTP(r.Request)
	done, err := conn.Begin(g.owner(r.user))
	if err != nil {
		r.w.Header().Set("Connection", "close")
		return err
	}

	slot := g.requests.Open(r.user.Name, func() { conn.End(errRequests) })
	r.leave = func() {
		slot.Close()
		done()
	}
	return retry.Policy{Timeout: s3.Patience, Delay: 10 * time.Millisecond, MaxDelay: s3.Patience / 100}.Do(r.Context(),
		func() (bool, error) {
			if slot.Set(1) {
				return false, nil
			}
			return true, errRequests
		})
}

var errRequests = fault.Errorf(fault.LimitExceeded,
	"too many requests are in progress, and this user has reached its fair share").
	WithHint("read or close open downloads, or raise the memory limit of the gateway")

// owner returns a user as the owner of shares.
func (g *Gateway) owner(user wire.User) share.User {
	if g.cluster.Open {
		return share.User{}
	}
	if user.ID == transport.Anonymous {
		return share.User{Name: user.Name, Credential: user.ID}
	}
	return share.User{Name: user.Name, Credential: user.ID, Verify: func(ctx context.Context) error {
		_, err := g.lake.WhoAmI(rpc.For(ctx, user))
		return err
	}}
}
