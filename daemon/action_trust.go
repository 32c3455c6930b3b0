package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Default validity of join tokens and client certificates.
const (
	joinTokenLife   = 24 * time.Hour
	certificateLife = 365 * 24 * time.Hour
)

// trustState returns the authorities, tokens and certificates of the cluster. A node
// without a cluster has none.
func (s *service) trustState(ctx context.Context) (auth.State, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return auth.State{}, err
	}
	if view.Trust().Cluster == "" {
		return auth.State{}, fault.Errorf(fault.Unsupported, "this node is not in a cluster: it has no certificates or tokens").
			WithHint("stop it, and make it the first node of a cluster: tarn cluster init --dir DIR")
	}
	return view.Trust(), nil
}

// joinToken creates a join token.
func (s *service) joinToken(ctx context.Context, req wire.CreateJoinToken) (wire.Secret, error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return wire.Secret{}, err
	}
	text, secret, err := t.NewJoinToken(time.Now(), rand.Reader, cmp.Or(req.Uses, 1), cmp.Or(req.For, joinTokenLife))
	if err != nil {
		return wire.Secret{}, err
	}
	if _, err := s.n.propose(ctx, catalog.Command{CreateJoin: &secret}); err != nil {
		return wire.Secret{}, err
	}
	return wire.Secret{Text: text, ID: secret.ID, Expires: secret.Expires}, nil
}

func (s *service) joinTokens(ctx context.Context, _ struct{}) (list wire.JoinTokenList, err error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return list, err
	}
	for _, j := range t.JoinSecrets() {
		one := wire.JoinToken{ID: j.ID, Created: j.Created, Expires: j.Expires, Uses: j.Uses}
		for _, u := range j.Used {
			one.Used = append(one.Used, u.Node)
		}
		list.Tokens = append(list.Tokens, one)
	}
	return list, nil
}

func (s *service) revokeJoin(ctx context.Context, req wire.Revoke) (struct{}, error) {
	_, err := s.n.propose(ctx, catalog.Command{RevokeJoin: &catalog.RevokeJoin{ID: req.Name}})
	return struct{}{}, err
}

// authorities returns the certificates of the authorities that clients must trust.
func (s *service) authorities(ctx context.Context, _ struct{}) (out wire.Authorities, err error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return out, err
	}
	for _, ca := range t.CAs {
		out.Certificates = append(out.Certificates, ca.Certificate)
	}
	return out, nil
}

// auditLog lists who has changed tables, tokens, certificates, nodes and disks.
func (s *service) auditLog(ctx context.Context, _ struct{}) (log wire.AuditLog, err error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return log, err
	}
	for _, e := range view.AuditLog() {
		log.Changes = append(log.Changes, wire.Change{
			Time: e.Time, Last: cmp.Or(e.Last, e.Time), Times: max(e.Times, 1),
			By: e.By.Name, Via: e.By.Via, Change: e.Change, Object: e.Object, Detail: e.Detail,
		})
	}
	return log, nil
}

// createToken creates an access token.
func (s *service) createToken(ctx context.Context, req wire.CreateToken) (wire.Secret, error) {
	if _, err := s.trustState(ctx); err != nil {
		return wire.Secret{}, err
	}
	role, err := credential.ParseClientRole(req.Role)
	if err != nil {
		return wire.Secret{}, err
	}
	text, token, err := auth.NewAccessToken(time.Now(), rand.Reader, req.Name, role, req.For)
	if err != nil {
		return wire.Secret{}, err
	}
	if _, err := s.n.propose(ctx, catalog.Command{CreateToken: &token}); err != nil {
		return wire.Secret{}, err
	}
	return wire.Secret{Text: text, ID: token.ID, Expires: token.Expires}, nil
}

func (s *service) tokens(ctx context.Context, _ struct{}) (list wire.TokenList, err error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return list, err
	}
	for _, token := range t.AccessTokens() {
		list.Tokens = append(list.Tokens, wire.Token{ID: token.ID, Name: token.Name, Role: string(token.Role), Created: token.Created, Expires: token.Expires})
	}
	return list, nil
}

func (s *service) revokeToken(ctx context.Context, req wire.Revoke) (struct{}, error) {
	_, err := s.n.propose(ctx, catalog.Command{RevokeToken: &catalog.RevokeToken{Token: req.Name, Force: req.Force}})
	return struct{}{}, err
}

// issueCertificate signs the request of a client. The catalog records the certificate
// first, so that it can be revoked.
func (s *service) issueCertificate(ctx context.Context, req wire.IssueCertificate) (wire.IssuedCertificate, error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	role, err := credential.ParseClientRole(req.Role)
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	chain, issued, err := t.SignClient(time.Now(), req.CSR, req.Name, role, cmp.Or(req.For, certificateLife))
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	if _, err := s.n.propose(ctx, catalog.Command{IssueCertificate: &issued}); err != nil {
		return wire.IssuedCertificate{}, err
	}

	return wire.IssuedCertificate{Chain: chain}, nil
}

func (s *service) certificates(ctx context.Context, _ struct{}) (list wire.CertificateList, err error) {
	t, err := s.trustState(ctx)
	if err != nil {
		return list, err
	}
	for _, c := range t.ClientCertificates() {
		list.Certificates = append(list.Certificates, wire.Certificate{Serial: c.Serial, Name: c.Name, Role: string(c.Role), Created: c.Created, Expires: c.Expires, Revoked: c.Revoked})
	}
	return list, nil
}

func (s *service) revokeCertificate(ctx context.Context, req wire.Revoke) (struct{}, error) {
	_, err := s.n.propose(ctx, catalog.Command{RevokeCertificate: &catalog.RevokeCertificate{Certificate: req.Name, Force: req.Force}})
	return struct{}{}, err
}

// trustWithS3 is trustState with a root for S3 keys. The first call creates it.
func (s *service) trustWithS3(ctx context.Context) (auth.State, error) {
	t, err := s.trustState(ctx)
	if err != nil || t.S3Root != nil {
		return t, err
	}
	root, err := auth.NewS3Root(rand.Reader)
	if err != nil {
		return t, err
	}
	if _, err := s.n.propose(ctx, catalog.Command{SetS3Root: &catalog.SetS3Root{Root: root}}); err != nil {
		return t, err
	}
	return s.trustState(ctx)
}

func (s *service) accessKey(ctx context.Context, req wire.GetAccessKey) (wire.AccessKey, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.AccessKey{}, err
	}
	caller, _ := auth.PrincipalOf(ctx)
	return t.AccessKey(time.Now(), caller, req.Token)
}

func (s *service) helloGateway(context.Context, struct{}) (wire.Hello, error) {
	return wire.Hello{Open: s.n.network == nil}, nil
}

func (s *service) identifyUser(ctx context.Context, claim wire.Claim) (wire.User, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.User{}, err
	}
	return t.Identify(time.Now(), claim), nil
}

func (s *service) newSession(ctx context.Context, req wire.NewSession) (wire.Session, error) {
	t, err := s.trustWithS3(ctx)
	if err != nil {
		return wire.Session{}, err
	}
	return t.NewSession(time.Now(), req)
}

func (s *service) keepVersions(_ context.Context, req wire.KeepVersions) (struct{}, error) {
	if len(req.Versions) > wire.MaxKeepVersions {
		return struct{}{}, fault.Errorf(fault.LimitExceeded, "%d versions to keep; the limit is %d", len(req.Versions), wire.MaxKeepVersions)
	}
	for _, v := range req.Versions {
		if t, err := s.n.engine.Catalog.View().Snapshot("", expr.At{Table: v.Table, Version: v.Version}); err == nil { // else it is too late
			s.n.engine.InUse.Begin(catalog.TableVersion{Table: t.ID, Version: t.Version})(true)
		}
	}
	return struct{}{}, nil
}
