package login

import (
	"context"

	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Credentials authenticate a client by a certificate, a token or a saved login. The zero value is for a node without
// logins.
type Credentials struct {
	Certificate []byte // PEM, as for rpc.WithCertificate
	Token       string
	CA          []byte   // PEM, for Token
	Files       []string // the sources of Certificate, CA or Saved.CA, for rpc.WithReload
	Saved       *Cluster
}

// Options returns the options for rpc.Dial. A saved login is renewed until ctx ends; warn gets the errors of
// renewals.
func (c Credentials) Options(ctx context.Context, warn func(error)) ([]rpc.Option, error) {
	switch {
	case c.Certificate != nil:
		return []rpc.Option{rpc.WithCertificate(c.Certificate), rpc.WithReload(c.Files...)}, nil
	case c.CA != nil:
		return []rpc.Option{rpc.WithToken(c.Token, c.CA), rpc.WithReload(c.Files...)}, nil
	case c.Saved == nil:
		return nil, nil
	}

	saved := *c.Saved
	saved.caFiles = c.Files
	l, err := saved.Valid(ctx, warn)
	if err != nil {
		return nil, err
	}
	return saved.options(l, saved.Keep(ctx, l, warn)), nil
}

// Valid is like Current, but a failed renewal is only a warning until the token expires.
func (c Cluster) Valid(ctx context.Context, warn func(error)) (Login, error) {
	l, err := c.Current(ctx)
	if err != nil && l.IsValid() {
		warn(err)
		return l, nil
	}
	return l, err
}
