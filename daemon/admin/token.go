package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/contain"
)

// tokens issues and revokes join tokens, access tokens and client certificates, and authenticates the users of
// gateways.
type tokens struct {
	catalog *replica.Catalog
	self    string       // UUID of this node
	peers   *peer.Client // nil: the node has no cluster, and thus no authentication
}

func (s *tokens) register(h action.Handlers) {
	action.Handle(h, wire.ActionJoinToken, s.joinToken)
	action.Handle(h, wire.ActionListJoins, s.joinTokens)
	action.Handle(h, wire.ActionRevokeJoin, s.revokeJoin)
	action.Handle(h, wire.ActionCreateToken, s.createToken)
	action.Handle(h, wire.ActionListTokens, s.tokens)
	action.Handle(h, wire.ActionRevokeToken, s.revokeToken)
	action.Handle(h, wire.ActionIssueCert, s.issueCertificate)
	action.Handle(h, wire.ActionListCerts, s.certificates)
	action.Handle(h, wire.ActionRevokeCert, s.revokeCertificate)
	action.Handle(h, wire.ActionAuthorities, s.authorities)
	action.Handle(h, wire.ActionAccessKey, s.accessKey)
	action.Handle(h, wire.ActionHello, s.helloGateway)
	action.Handle(h, wire.ActionIdentify, s.identifyUser)
	action.Handle(h, wire.ActionSession, s.newSession)
}

// Default validity of join tokens and client certificates.
const (
	joinTokenLife   = 24 * time.Hour
	certificateLife = 365 * 24 * time.Hour
)

// trustState returns the authorities, tokens and certificates of the cluster. A node
// without a cluster has none.
func trustState(ctx context.Context, c *replica.Catalog) (auth.State, error) {
	view, err := c.Read(ctx)
	if err != nil {
		return auth.State{}, err
	}
	if view.Trust().Cluster == "" {
		return auth.State{}, fault.Errorf(fault.Unsupported,
			"this node is not in a cluster: it has no certificates or tokens").
			WithHint("stop it, and make it the first node of a cluster: tarn cluster init --dir DIR")
	}
	return view.Trust(), nil
}

// publishTimeout limits how long a change of credentials waits for a node that does not respond.
const publishTimeout = 2 * time.Second

// publish commits a change of credentials, and waits until the nodes that are up have applied it, because each node
// authenticates callers with its own replica. Otherwise a node could refuse a token that was just created.
func (s *tokens) publish(ctx context.Context, change catalog.Change) error {
	r, err := s.catalog.Change(ctx, catalog.Command{Change: change})
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	var waits contain.WaitGroup
	for _, node := range s.catalog.View().Topology.Nodes() {
		if node.ID != s.self && node.State == topology.NodeUp {
			waits.Go(func() { awaitPong(ctx, s.peers, node.ID, func(p peer.Pong) bool { return p.Index >= r.Index }) })
		}
	}
	waits.Wait()
	return nil
}

// joinToken creates a token with which new nodes join the cluster.
func (s *tokens) joinToken(ctx context.Context, req wire.CreateJoinToken) (wire.Secret, error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return wire.Secret{}, err
	}
	text, secret, err := t.NewJoinToken(
		s.catalog.Now(), rand.Reader, cmp.Or(req.Uses, 1), cmp.Or(req.For, joinTokenLife),
	)
	if err != nil {
		return wire.Secret{}, err
	}
	if _, err := s.catalog.Change(ctx, catalog.Command{Change: (*catalog.CreateJoin)(&secret)}); err != nil {
		return wire.Secret{}, err
	}
	return wire.Secret{Text: text, ID: secret.ID, Expires: secret.Expires}, nil
}

func (s *tokens) joinTokens(ctx context.Context, _ wire.None) (list wire.JoinTokenList, err error) {
	t, err := trustState(ctx, s.catalog)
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

func (s *tokens) revokeJoin(ctx context.Context, req wire.Revoke) (wire.None, error) {
	_, err := s.catalog.Change(ctx, catalog.Command{Change: &catalog.RevokeJoin{ID: req.Name}})
	return wire.None{}, err
}

// authorities returns the certificates of the authorities that clients must trust.
func (s *tokens) authorities(ctx context.Context, _ wire.None) (out wire.Authorities, err error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return out, err
	}
	for _, ca := range t.CAs {
		out.Certificates = append(out.Certificates, ca.Certificate)
	}
	return out, nil
}

// createToken creates an access token.
func (s *tokens) createToken(ctx context.Context, req wire.CreateToken) (wire.Secret, error) {
	if _, err := trustState(ctx, s.catalog); err != nil {
		return wire.Secret{}, err
	}
	role, err := credential.ParseClientRole(req.Role)
	if err != nil {
		return wire.Secret{}, err
	}
	text, token, err := auth.NewAccessToken(s.catalog.Now(), rand.Reader, req.Name, role, req.For)
	if err != nil {
		return wire.Secret{}, err
	}
	if err := s.publish(ctx, (*catalog.CreateToken)(&token)); err != nil {
		return wire.Secret{}, err
	}
	return wire.Secret{Text: text, ID: token.ID, Expires: token.Expires}, nil
}

func (s *tokens) tokens(ctx context.Context, _ wire.None) (list wire.TokenList, err error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return list, err
	}
	for _, token := range t.AccessTokens() {
		list.Tokens = append(list.Tokens, wire.Token{
			ID:      token.ID,
			Name:    token.Name,
			Role:    string(token.Role),
			Created: token.Created,
			Expires: token.Expires,
		})
	}
	return list, nil
}

func (s *tokens) revokeToken(ctx context.Context, req wire.Revoke) (wire.None, error) {
	return wire.None{}, s.publish(ctx, &catalog.RevokeToken{Token: req.Name, Force: req.Force})
}

// issueCertificate signs a client's certificate request. The catalog records the certificate first, so that it can be
// revoked.
func (s *tokens) issueCertificate(ctx context.Context, req wire.IssueCertificate) (wire.IssuedCertificate, error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	role, err := credential.ParseClientRole(req.Role)
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	chain, issued, err := t.SignClient(s.catalog.Now(), req.CSR, req.Name, role, cmp.Or(req.For, certificateLife))
	if err != nil {
		return wire.IssuedCertificate{}, err
	}

	if err := s.publish(ctx, (*catalog.IssueCertificate)(&issued)); err != nil {
		return wire.IssuedCertificate{}, err
	}

	return wire.IssuedCertificate{Chain: chain}, nil
}

func (s *tokens) certificates(ctx context.Context, _ wire.None) (list wire.CertificateList, err error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return list, err
	}
	for _, c := range t.ClientCertificates() {
		list.Certificates = append(list.Certificates, wire.Certificate{
			Serial:  c.Serial,
			Name:    c.Name,
			Role:    string(c.Role),
			Created: c.Created,
			Expires: c.Expires,
			Revoked: c.Revoked,
		})
	}
	return list, nil
}

func (s *tokens) revokeCertificate(ctx context.Context, req wire.Revoke) (wire.None, error) {
	return wire.None{}, s.publish(ctx, &catalog.RevokeCertificate{Certificate: req.Name, Force: req.Force})
}
