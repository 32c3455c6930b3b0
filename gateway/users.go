package gateway

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/gateway/s3"
)

// identify authenticates credentials and returns their user, or an *s3.Error. The result is cached for only a second, so that a
// revocation also stops reads from the gateway's caches.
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
	case user.Refusal != "":
		return wire.User{}, s3.Errorf(s3.InvalidAccessKeyID, "%s", user.Refusal)
	}
	return user, nil
}

// signer returns the user who signed a request. If the cluster has no tokens, it returns the zero User for any request.
func (g *Gateway) signer(r *http.Request) (wire.User, error) {
	if g.cluster.Open {
		return wire.User{}, nil
	}
	s, err := s3.ParseSignature(r, g.cfg.now())
	if err != nil {
		return wire.User{}, err
	}
	user, err := g.identify(r.Context(), wire.Claim{KeyID: s.KeyID, Session: s.SessionToken, Scope: wire.Scope{Date: s.Date, Region: s.Region, Service: s.Service}})
	if err == nil {
		err = s.Verify(r, user.SigningKey)
	}
	if err != nil {
		return wire.User{}, err
	}
	return user, nil
}
