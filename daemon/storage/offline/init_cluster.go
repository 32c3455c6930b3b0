package offline

import (
	"context"
	"crypto/rand"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/pki"
)

// InitResult describes the cluster that InitCluster has created.
type InitResult struct {
	Cluster string // UUID
	Node    string // UUID of its first node
	Admin   string // file with certificate and key of an admin, for --cert
}

const (
	adminName = "admin.pem"
	adminLife = 365 * 24 * time.Hour
)

// InitCluster turns a stopped single node into the first node of a cluster, which others
// can join: it creates a certificate authority and a certificate for the node. The node
// keeps all its data; an empty directory becomes a new node. After an interruption, call
// it again.
func InitCluster(ctx context.Context, master crypt.Master, dir string, logger *slog.Logger) (f InitResult, err error) {
	lock, err := lockOrCreate(dir)
	if err != nil {
		return f, err
	}
	defer lock.Close()

	if err := nodedir.CheckMasterKey(ctx, master, dir, nil); err != nil {
		return f, err
	}
	id, err := nodedir.LoadIdentity(dir, "")
	if err != nil {
		return f, err
	}

	if id.Secured || id.Joining {
		return f, fault.Errorf(fault.Conflict, "the node in %s belongs to cluster %s already", dir, id.Cluster).
			WithHint("%s", nodedir.CommandLine("tarn server", master, dir))
	}

	store, err := id.OpenKeys(ctx, keystore.Config{Master: master}, dir)
	if err != nil {
		return f, err
	}

	c, err := replica.Open(replica.Config{
		Keys:      store.Keys,
		Dir:       nodedir.RaftDir(dir),
		Node:      id.Node,
		Cluster:   id.Cluster,
		Bootstrap: id.Fresh,
		Logger:    logger,
		Now:       time.Now,
		Fatal:     replica.Exit(logger),
	})
	if err != nil {
		return f, err
	}
	defer c.Close()

	f = InitResult{Cluster: id.Cluster, Node: id.Node, Admin: filepath.Join(dir, adminName)}
	if err := createAuthority(ctx, offlineNode{dir: dir, id: id, keys: store.Keys}, c, f.Admin); err != nil {
		return f, err
	}

	id.Secured = true
	return f, id.Write(dir)
}

// createAuthority creates the certificate authority in the catalog, and issues the first
// certificates.
func createAuthority(ctx context.Context, n offlineNode, c *replica.Catalog, admin string) error {
	if c.View().Trust().Cluster == "" {
		t, err := auth.NewState(n.id.Cluster, time.Now(), rand.Reader)
		if err != nil {
			return err
		}
		if _, err := c.Change(ctx, catalog.Command{Change: (*catalog.InitTrust)(&t)}); err != nil {
			return err
		}
	}

	t := c.View().Trust()
	if err := nodedir.CertifyNode(n.keys, n.dir, t, n.id.Node); err != nil {
		return err
	}

	f, err := nodedir.LoadKnownPeers(n.keys, n.dir)
	if err != nil {
		return err
	}

	if err := f.Save(nodedir.KnownPeersFile{Keys: t.GossipKeys, CAs: t.CAs}); err != nil {
		return err
	}

	return certifyAdmin(ctx, c, t, admin)
}

// certifyAdmin issues a certificate for an administrator. It is written after the catalog
// has recorded it, so that it can be revoked.
func certifyAdmin(ctx context.Context, c *replica.Catalog, t auth.State, path string) error {
	key, csr, err := pki.NewRequest()
	if err != nil {
		return err
	}

	chain, issued, err := t.SignClient(time.Now(), csr, "admin", auth.Admin, adminLife)
	if err != nil {
		return err
	}

	if _, err := c.Change(ctx, catalog.Command{Change: (*catalog.IssueCertificate)(&issued)}); err != nil {
		return err
	}

	cert, err := auth.NewCertificate(key, chain)
	if err != nil {
		return err
	}

	b, err := pki.MarshalPEM(cert)
	if err != nil {
		return err
	}

	return nodedir.ReplaceFile(path, b, 0o600)
}
