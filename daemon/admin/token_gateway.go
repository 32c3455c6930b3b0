package admin

import (
	"context"
	"crypto/rand"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// trustWithS3 returns the cluster's authentication state, including the root secret from which S3 keys are derived. The
// first call creates that secret, and so does the first call after a rotation of the authority.
func (s *tokens) trustWithS3(ctx context.Context) (auth.State, error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil || t.S3Root != nil {
		return t, err
	}
	root, err := auth.NewS3Root(rand.Reader)
	if err != nil {
		return t, err
	}
	if _, err := s.catalog.Change(ctx, catalog.Command{Change: &catalog.SetS3Root{Root: root}}); err != nil {
		return t, err
	}
	return s.trustWithS3(ctx)
}

func (s *tokens) accessKey(ctx context.Context, req wire.GetAccessKey) (wire.AccessKey, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.AccessKey{}, err
	}
	caller, _ := auth.PrincipalOf(ctx)
	return t.AccessKey(s.catalog.Now(), caller, req.Token)
}

func (s *tokens) helloGateway(ctx context.Context, _ wire.None) (wire.Hello, error) {
	hello := wire.Hello{Open: s.peers == nil}
	if caller, _ := auth.PrincipalOf(ctx); !auth.HasRole(ctx, auth.Gateway) {
		hello.OnlyFor = caller.Name
	}
	return hello, nil
}

func (s *tokens) identifyUser(ctx context.Context, claim wire.Claim) (wire.User, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.User{}, err
	}
	gateway, _ := auth.PrincipalOf(ctx)
	return t.ServedBy(gateway).Identify(s.catalog.Now(), claim), nil
}

func (s *tokens) newSession(ctx context.Context, req wire.NewSession) (wire.Session, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.Session{}, err
	}
	gateway, _ := auth.PrincipalOf(ctx)
	return t.ServedBy(gateway).NewSession(s.catalog.Now(), req)
}
