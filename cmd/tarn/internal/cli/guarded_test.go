package cli

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/test/kit"
	"google.golang.org/grpc"
)

// guarded is a node of a cluster that says who calls, and does what admins ask.
type guarded struct {
	flight.BaseFlightServer
	t    testing.TB
	addr string

	mu    sync.Mutex
	state auth.State
	asked []string // what was done to nodes
}

func (g *guarded) State() auth.State {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state
}

func (g *guarded) DoAction(action *flight.Action, stream flight.FlightService_DoActionServer) error {
	who, _ := auth.PrincipalOf(stream.Context())
	answer, err := g.answer(action, who)
	if err != nil {
		return err
	}
	body, err := json.Marshal(answer)
	if err != nil {
		return err
	}
	return stream.Send(&flight.Result{Body: body})
}

func (g *guarded) answer(action *flight.Action, who auth.Principal) (any, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	read := func(req any) {
		if err := json.Unmarshal(action.Body, req); err != nil {
			g.t.Error(err)
		}
	}
	switch action.Type {
	case wire.ActionStatus.Name:
		return wire.Status{Node: "guarded", Redundancy: string(who.Role) + " " + who.Name, Ready: true}, nil
	case wire.ActionCreateToken.Name:
		var req wire.CreateToken
		read(&req)
		text, token, err := auth.NewAccessToken(now, rand.Reader, req.Name, auth.Role(req.Role), req.For)
		return wire.Secret{Text: text, ID: token.ID, Expires: token.Expires},
			g.become(g.state.WithToken(now, token))(err)
	case wire.ActionJoinToken.Name:
		var req wire.CreateJoinToken
		read(&req)
		text, join, err := g.state.NewJoinToken(now, rand.Reader, req.Uses, req.For)
		return wire.Secret{Text: text, ID: join.ID, Expires: join.Expires}, g.become(g.state.WithJoin(now, join))(err)
	case wire.ActionIssueCert.Name:
		var req wire.IssueCertificate
		read(&req)
		chain, record, err := g.state.SignClient(now, req.CSR, req.Name, auth.Role(req.Role), req.For)
		return wire.IssuedCertificate{Chain: chain}, g.become(g.state.WithCertificate(now, record))(err)
	case wire.ActionListJoins.Name:
		var list wire.JoinTokenList
		for _, j := range g.state.JoinSecrets() {
			list.Tokens = append(list.Tokens, wire.JoinToken{
				ID:      j.ID,
				Created: j.Created,
				Expires: j.Expires,
				Uses:    j.Uses,
			})
		}
		return list, nil
	case wire.ActionRevokeJoin.Name:
		var req wire.Revoke
		read(&req)
		return struct{}{}, g.become(g.state.WithoutJoin(req.Name))(nil)
	case wire.ActionListTokens.Name:
		var list wire.TokenList
		for _, t := range g.state.AccessTokens() {
			list.Tokens = append(list.Tokens, wire.Token{
				ID:      t.ID,
				Name:    t.Name,
				Role:    string(t.Role),
				Created: t.Created,
				Expires: t.Expires,
			})
		}
		return list, nil
	case wire.ActionListCerts.Name:
		var list wire.CertificateList
		for _, c := range g.state.ClientCertificates() {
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
	case wire.ActionNodes.Name:
		return wire.NodeList{Nodes: []wire.Node{
			{ID: "17aa", Name: "n2", State: "down", Reason: "silent"},
			{ID: "5f0c", Name: "n1", State: "up", Vote: "leader", Disks: 2, Protocols: "1-2"},
		}}, nil
	case wire.ActionRevokeToken.Name:
		var req wire.Revoke
		read(&req)
		return struct{}{}, g.become(g.state.WithoutToken(req.Name))(nil)
	case wire.ActionRevokeCert.Name:
		var req wire.Revoke
		read(&req)
		next, err := g.state.WithoutCertificate(req.Name)
		if err == nil && !req.Force {
			err = g.state.CheckAdminLeft(next, time.Now())
		}
		return struct{}{}, g.become(next, err)(nil)
	}
	var req wire.NodeName
	read(&req)
	g.asked = append(g.asked, action.Type+" "+req.Node)
	return struct{}{}, nil
}

// become takes a new state, unless there was an error before it.
func (g *guarded) become(next auth.State, err error) func(before error) error {
	return func(before error) error {
		if before != nil {
			return before
		}
		if err == nil {
			g.state = next
		}
		return err
	}
}

// startGuarded starts a guarded node, and writes the credentials of its clients to dir: etl.pem, leaf.pem, admin.pem,
// token.txt and ca.pem.
func startGuarded(t testing.TB, dir string) *guarded {
	t.Helper()
	now := time.Now()
	state, err := auth.NewState(uuid.NewString(), now, rand.Reader)
	kit.NoError(t, err)
	g := &guarded{t: t}
	issue := func(sign func(csr []byte) ([][]byte, error)) *tls.Certificate {
		key, err := auth.NewKey()
		kit.NoError(t, err)
		csr, err := auth.NewCSR(key)
		kit.NoError(t, err)
		chain, err := sign(csr)
		kit.NoError(t, err)
		cert, err := auth.NewCertificate(key, chain)
		kit.NoError(t, err)
		return cert
	}
	node := issue(func(csr []byte) ([][]byte, error) { return state.SignNode(now, csr, uuid.NewString()) })
	client := func(name string, role auth.Role) string {
		cert := issue(func(csr []byte) ([][]byte, error) {
			chain, record, err := state.SignClient(now, csr, name, role, 0)
			kit.NoError(t, err)
			state, err = state.WithCertificate(now, record)
			return chain, err
		})
		pem, err := auth.MarshalPEM(cert)
		kit.NoError(t, err)
		return string(pem)
	}
	etl := client("etl", auth.Writer)
	admin := client("root", auth.Admin)
	text, token, err := auth.NewAccessToken(now, rand.Reader, "dashboard", auth.Reader, time.Hour)
	kit.NoError(t, err)
	state, err = state.WithToken(now, token)
	kit.NoError(t, err)
	roots, err := state.Roots()
	kit.NoError(t, err)
	g.state = state

	port, err := net.Listen("tcp", "127.0.0.1:0")
	kit.NoError(t, err)
	refusals := auth.NewRefusals(slog.New(slog.DiscardHandler), time.Now)
	side := auth.Side{
		Roots:       func() *auth.Roots { return roots },
		Certificate: func() *tls.Certificate { return node },
		Now:         time.Now,
	}
	splitter := auth.NewSplitter(port, side, refusals, auth.SplitConfig{})
	guard := &auth.Guard{State: g.State, Now: time.Now, Refusals: refusals}
	s := grpc.NewServer(guard.ServerOptions()...)
	flight.RegisterFlightServiceServer(s, g)
	go splitter.Serve()
	go s.Serve(splitter.Listener(auth.ProtocolGRPC))
	t.Cleanup(func() { s.Stop(); splitter.Close() })

	for name, content := range map[string]string{
		"etl.pem":   etl,
		"leaf.pem":  pem1(etl),
		"admin.pem": admin,
		"token.txt": text + "\n",
		"ca.pem":    string(roots.PEM()),
	} {
		kit.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	g.addr = port.Addr().String()
	return g
}

// pem1 is key and certificate without that of the authority.
func pem1(pem string) string {
	return pem[:strings.Index(pem, "-----END CERTIFICATE-----")] + "-----END CERTIFICATE-----\n"
}
