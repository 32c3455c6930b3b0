package peer

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// castle is a node behind the one port with all its checks.
type castle struct {
	t       *testing.T
	trust   auth.State
	view    *catalog.State
	node    string
	address string
}

func newCastle(t *testing.T, nodes ...string) *castle {
	t.Helper()
	s, err := auth.NewState(uuid.NewString(), time.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &castle{t: t, trust: s, node: nodes[0], address: l.Addr().String(), view: catalog.NewState()}
	for i, n := range nodes {
		c.view, _ = c.view.Apply(
			catalog.Command{Change: &catalog.RegisterNode{Node: n, Name: n, Address: c.address}}, uint64(2*i+1),
		)
		c.view, _ = c.view.Apply(catalog.Command{Change: &catalog.OpenEpoch{Node: n}}, uint64(2*i+2))
	}
	refusals := auth.NewRefusals(slog.New(slog.DiscardHandler), time.Now)
	split := auth.NewSplitter(l, c.side(c.nodeCertificate(c.node)), refusals, auth.SplitConfig{})
	go split.Serve()
	guard := &auth.Guard{State: func() auth.State { return c.trust }, Now: time.Now, Refusals: refusals}
	server := grpc.NewServer(append(guard.ServerOptions(), grpc.ForceServerCodecV2(transport.Codec()))...)
	Register(server, ServerConfig{
		Cluster: s.Cluster,
		Node:    c.node,
		Epoch:   func() catalog.Epoch { return 1 },
		Shards:  shards.NewStore(),
		Catalog: c,
	})
	go server.Serve(split.Listener(auth.ProtocolGRPC))
	t.Cleanup(func() {
		server.Stop()
		split.Close()
	})
	return c
}

func (c *castle) side(cert *tls.Certificate) auth.Side {
	c.t.Helper()
	roots, err := c.trust.Roots()
	if err != nil {
		c.t.Fatal(err)
	}
	return auth.Side{
		Roots:       func() *auth.Roots { return roots },
		Certificate: func() *tls.Certificate { return cert },
		Now:         time.Now,
	}
}

// certificate has a chain signed for a new key.
func (c *castle) certificate(sign func(csr []byte) ([][]byte, error)) *tls.Certificate {
	c.t.Helper()
	key, err := auth.NewKey()
	if err != nil {
		c.t.Fatal(err)
	}
	csr, err := auth.NewCSR(key)
	if err != nil {
		c.t.Fatal(err)
	}
	chain, err := sign(csr)
	if err != nil {
		c.t.Fatal(err)
	}
	cert, err := auth.NewCertificate(key, chain)
	if err != nil {
		c.t.Fatal(err)
	}
	return cert
}

func (c *castle) nodeCertificate(node string) *tls.Certificate {
	return c.certificate(func(csr []byte) ([][]byte, error) { return c.trust.SignNode(time.Now(), csr, node) })
}

// ping calls node as caller, with a certificate.
func (c *castle) ping(caller, node string, cert *tls.Certificate) error {
	side := c.side(cert)
	client := NewClient(ClientConfig{
		Cluster: c.trust.Cluster, Node: caller, Epoch: func() catalog.Epoch { return 2 }, View: c.View,
		TLS: func(node string) *tls.Config { return side.Client(auth.ProtocolGRPC, node) },
	})
	defer client.Close()
	_, err := client.Ping(c.t.Context(), node, 0, false)
	return err
}

func (c *castle) View() *catalog.State                                    { return c.view }
func (c *castle) StateAt(context.Context, uint64) (*catalog.State, error) { return c.view, nil }
func (c *castle) ApplyEntry(context.Context, []byte) (uint64, error)      { return 0, nil }
func (c *castle) ReadIndex(context.Context) (uint64, error)               { return 0, nil }

// TestOnlyNodesCall: the certificate says who calls, and who answers.
func TestOnlyNodesCall(t *testing.T) {
	one := uuid.NewString()
	two := uuid.NewString()
	three := uuid.NewString()
	c := newCastle(t, one, two, three)
	admin := c.certificate(func(csr []byte) ([][]byte, error) {
		chain, cert, err := c.trust.SignClient(time.Now(), csr, "root", auth.Admin, 0)
		if err == nil {
			c.trust, err = c.trust.WithCertificate(time.Now(), cert)
		}
		return chain, err
	})
	for name, test := range map[string]struct {
		caller, node string
		cert         *tls.Certificate
		want         fault.Code
	}{
		"a node":                    {two, one, c.nodeCertificate(two), ""},
		"another node's name":       {three, one, c.nodeCertificate(two), fault.PermissionDenied},
		"a client":                  {two, one, admin, fault.PermissionDenied},
		"nobody":                    {two, one, nil, fault.Unauthenticated},
		"to another than was meant": {two, three, c.nodeCertificate(two), fault.Unauthenticated},
		"somebody else's authority": {two, one, newCastle(t, one).nodeCertificate(two), fault.Unauthenticated},
	} {
		err := c.ping(test.caller, test.node, test.cert)
		if (err == nil) != (test.want == "") || (err != nil && !fault.IsCode(err, test.want)) {
			t.Errorf("%s: got %v; want %q", name, err, test.want)
		}
	}
}
