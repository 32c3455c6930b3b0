package rpc

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// WithTokenSource is like WithToken, for a token that may change. token is called concurrently, for each call. If it is
// nil, the client has no credentials and can only call Login.
func WithTokenSource(token func() string, caPEM []byte) Option {
	return func(s *settings) {
		roots, err := pki.ParseCAs(caPEM)
		s.secrets.err = errors.Join(s.secrets.err, err)
		s.secrets.token = token
		s.secrets.roots = roots
	}
}

// Login exchanges an OpenID Connect ID token for a login token. It fails with fault.Unauthenticated if the cluster
// refuses the user.
func (c *Client) Login(ctx context.Context, req transport.Login) (res transport.LoginResult, err error) {
	header, err := json.Marshal(req)
	if err != nil {
		return res, err
	}

	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, transport.LoginHeader, string(header)))
	defer cancel()
	err = c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) { return true, c.loginOnce(ctx, &res) })
	return res, err
}

func (c *Client) loginOnce(ctx context.Context, res *transport.LoginResult) error {
	stream, err := c.flight.Handshake(ctx)
	if err != nil {
		return ended(ctx, fault.FromError(err))
	}
	got, err := stream.Recv()
	if err != nil {
		return ended(ctx, fault.FromError(err))
	}
	return json.Unmarshal(got.Payload, res)
}
