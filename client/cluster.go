package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// CreateJoinToken creates a join token for new nodes. Only this call returns its text.
func (c *Client) CreateJoinToken(ctx context.Context, req wire.CreateJoinToken) (wire.Secret, error) {
	return Call(ctx, c, wire.ActionJoinToken, req)
}

// JoinTokens lists the join tokens, oldest first.
func (c *Client) JoinTokens(ctx context.Context) ([]wire.JoinToken, error) {
	list, err := Call(ctx, c, wire.ActionListJoins, wire.None{})
	return list.Tokens, err
}

// RevokeJoinToken revokes a join token by its id. Nodes that joined with it stay.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return Do(ctx, c, wire.ActionRevokeJoin, wire.Revoke{Name: id})
}

// Rekey replaces the key that encrypts gossip between all nodes.
func (c *Client) Rekey(ctx context.Context) error {
	return Do(ctx, c, wire.ActionRekey, wire.None{})
}

// Clock compares the time of the catalog with the clocks of the nodes.
func (c *Client) Clock(ctx context.Context) (wire.Clock, error) {
	read := wire.ActionClock
	read.Retry = true // because nothing is set
	return Call(ctx, c, read, wire.SetClock{})
}

// SetClock sets the time of the catalog to the clocks of the nodes.
func (c *Client) SetClock(ctx context.Context) (wire.Clock, error) {
	return Call(ctx, c, wire.ActionClock, wire.SetClock{Set: true})
}

// AuditLog lists who has changed tables, tokens, certificates, nodes and disks,
// oldest first.
func (c *Client) AuditLog(ctx context.Context) ([]wire.Change, error) {
	log, err := Call(ctx, c, wire.ActionAudit, wire.None{})
	return log.Changes, err
}

// RotateAuthority replaces the authority of the cluster; see wire.RotateAuthority.
func (c *Client) RotateAuthority(ctx context.Context, req wire.RotateAuthority) (wire.Rotation, error) {
	return Call(ctx, c, wire.ActionRotate, req)
}

// CreateToken creates an access token. Only this call returns its text.
func (c *Client) CreateToken(ctx context.Context, req wire.CreateToken) (wire.Secret, error) {
	return Call(ctx, c, wire.ActionCreateToken, req)
}

// Tokens lists the access tokens, sorted by name.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	list, err := Call(ctx, c, wire.ActionListTokens, wire.None{})
	return list.Tokens, err
}

// RevokeToken revokes an access token by its id or name. It fails with fault.Conflict for
// the token of the last admin.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionRevokeToken, wire.Revoke{Name: name})
}

// RevokeTokenAnyway is RevokeToken, but also revokes the token of the last admin.
func (c *Client) RevokeTokenAnyway(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionRevokeToken, wire.Revoke{Name: name, Force: true})
}

// IssueCertificate creates a key and returns it with a certificate that the cluster issues.
// The key never leaves this machine. life is how long the certificate is valid; 0 means a
// year. Write the result to a file with credential.MarshalPEM.
func (c *Client) IssueCertificate(ctx context.Context, name, role string, life time.Duration) (*tls.Certificate, error) {
	key, csr, err := credential.NewRequest()
	if err != nil {
		return nil, err
	}
	issued, err := Call(ctx, c, wire.ActionIssueCert, wire.IssueCertificate{Name: name, Role: role, CSR: csr, For: life})
	if err != nil {
		return nil, err
	}
	cert, err := credential.NewCertificate(key, issued.Chain)
	if err != nil {
		return nil, err
	}
	return cert, c.checkIssued(cert)
}

// checkIssued verifies that the authority of the cluster has signed a new certificate, and
// that its chain contains this authority.
func (c *Client) checkIssued(cert *tls.Certificate) error {
	roots, err := credential.NewRoots(cert.Certificate[1:]...)
	if err != nil {
		return err
	}
	if known := c.dialer.secrets.roots; known != nil && known.Cluster() != roots.Cluster() { // the authority may be newer
		return fault.Errorf(fault.Unauthenticated, "the certificate is of cluster %s; this is cluster %s", roots.Cluster(), known.Cluster())
	}
	_, err = roots.Verify(time.Now(), []*x509.Certificate{cert.Leaf}, x509.ExtKeyUsageClientAuth)
	return err
}

// Certificates lists the certificates of clients, sorted by name and age.
func (c *Client) Certificates(ctx context.Context) ([]wire.Certificate, error) {
	list, err := Call(ctx, c, wire.ActionListCerts, wire.None{})
	return list.Certificates, err
}

// RevokeCertificate revokes the certificates with this serial number or name. It fails with
// fault.Conflict for those of the last admin.
func (c *Client) RevokeCertificate(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionRevokeCert, wire.Revoke{Name: name})
}

// RevokeCertificateAnyway is RevokeCertificate, but also revokes those of the last admin.
func (c *Client) RevokeCertificateAnyway(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionRevokeCert, wire.Revoke{Name: name, Force: true})
}

// Authorities returns the certificates of the authorities of the cluster, in
// PEM: what WithToken is given.
func (c *Client) Authorities(ctx context.Context) ([]byte, error) {
	roots := c.dialer.secrets.roots
	if roots == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "without TLS the client knows no authority").WithHint("give --cert FILE; a node that is alone without TLS has none: tarn cluster init")
	}
	now, err := Call(ctx, c, wire.ActionAuthorities, wire.None{})
	if err != nil {
		return nil, err
	}
	if len(now.Certificates) == 0 {
		return roots.PEM(), nil
	}

	roots, err = credential.NewRoots(now.Certificates...)
	if err != nil {
		return nil, err
	}
	return roots.PEM(), nil
}

// Nodes lists the nodes of the cluster.
func (c *Client) Nodes(ctx context.Context) ([]wire.Node, error) {
	list, err := Call(ctx, c, wire.ActionNodes, wire.None{})
	return list.Nodes, err
}

// DrainNode starts to move all shards of a node to other nodes.
func (c *Client) DrainNode(ctx context.Context, node string) error {
	return Do(ctx, c, wire.ActionDrainNode, wire.NodeName{Node: node})
}

// EvictNode evicts a node that will not come back. Its shards are rebuilt on other nodes.
func (c *Client) EvictNode(ctx context.Context, node string) error {
	return Do(ctx, c, wire.ActionEvictNode, wire.NodeName{Node: node})
}

// EvictNodeAnyway evicts a node even if it has the last readable copies of some rows. These
// are lost.
func (c *Client) EvictNodeAnyway(ctx context.Context, node string) error {
	return Do(ctx, c, wire.ActionEvictNode, wire.NodeName{Node: node, Force: true})
}

// RemoveNode removes a node without shards from the cluster.
func (c *Client) RemoveNode(ctx context.Context, node string) error {
	return Do(ctx, c, wire.ActionRemoveNode, wire.NodeName{Node: node})
}

// AddDisk adds a directory as a disk to a running node, and returns the id of the disk. A
// disk that the node already has stays unchanged.
func (c *Client) AddDisk(ctx context.Context, req wire.AddDisk) (string, error) {
	added, err := Call(ctx, c, wire.ActionAddDisk, req)
	return added.ID, err
}

// ReplaceDisk moves the shards of a disk to another one, or rebuilds them there if the old
// disk has failed. If req.By is a path, it is added as a disk first.
func (c *Client) ReplaceDisk(ctx context.Context, req wire.ReplaceDisk) error {
	return Do(ctx, c, wire.ActionReplaceDisk, req)
}

// ReplaceNode moves the shards of a node to another one, or rebuilds them there if the old
// node has failed.
func (c *Client) ReplaceNode(ctx context.Context, old, by string) error {
	return Do(ctx, c, wire.ActionReplaceNode, wire.ReplaceNode{Node: old, By: by})
}
