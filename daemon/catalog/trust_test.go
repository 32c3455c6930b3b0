package catalog

import (
	"bytes"
	"crypto/rand"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/transport"
)

// trustOf is what a test cluster believes, made once: its keys are random.
type trustOf struct {
	state       auth.State
	join        auth.JoinSecret
	joinText    string
	token       auth.AccessToken
	tokenText   string
	certificate auth.Certificate
}

var testTrust = sync.OnceValue(func() (t *trustOf) {
	t = &trustOf{}
	must := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	var err error
	t.state, err = auth.NewState(uuid.NewString(), testStart, rand.Reader)
	must(err)
	t.joinText, t.join, err = t.state.NewJoinToken(testStart, rand.Reader, 2, time.Hour)
	must(err)
	t.tokenText, t.token, err = auth.NewAccessToken(testStart, rand.Reader, "loader", auth.Writer, time.Hour)
	must(err)
	key, err := auth.NewKey()
	must(err)
	csr, err := auth.NewCSR(key)
	must(err)
	_, t.certificate, err = t.state.SignClient(testStart, csr, "ana", auth.Reader, 0)
	must(err)
	return t
})

// admit lets a node in by the test's join token.
func admit(node, key string) Command {
	use := auth.Use{Node: node, Key: []byte(key), At: testStart}
	return Command{Change: &AdmitNode{
		Join: testTrust().join.ID,
		Use:  use,
		Node: RegisterNode{Node: node, Name: "name-of-" + node},
	}}
}

func trustedWorld(t *testing.T) *world {
	w := newWorld(t)
	w.must(Command{Change: (*InitTrust)(&testTrust().state)})
	w.must(Command{Change: (*CreateJoin)(&testTrust().join)})
	return w
}

func TestTrustIsMadeOnce(t *testing.T) {
	w := newWorld(t)
	w.refuse(Command{Change: (*CreateToken)(&testTrust().token)}, fault.Unavailable)
	other := testTrust().state
	other.Tokens = map[string]auth.AccessToken{"a": {}}
	w.refuse(Command{Change: (*InitTrust)(&other)}, fault.InvalidArgument)
	other = testTrust().state
	other.Cluster = uuid.NewString()
	w.refuse(Command{Change: (*InitTrust)(&other)}, fault.Corrupt)
	w.must(Command{Change: (*InitTrust)(&testTrust().state)})
	w.refuse(Command{Change: (*InitTrust)(&testTrust().state)}, fault.Conflict)
	if got := w.s.Trust(); got.Cluster != testTrust().state.Cluster || len(got.CAs) != 1 {
		t.Errorf("got %d authorities of %s", len(got.CAs), got.Cluster)
	}
}

// TestANodeIsLetInOnce: token and entry change together or not at all.
func TestANodeIsLetInOnce(t *testing.T) {
	w := trustedWorld(t)
	w.must(admit("a", "ka"))
	w.must(Command{Change: &RegisterNode{
		Node:  "a",
		Name:  "renamed",
		Disks: []topology.DiskFacts{{ID: "da", Tier: "hot", Bytes: 1}},
	}})
	w.must(admit("a", "ka")) // its answer got lost
	if n, ok := w.s.Topology.Node("a"); !ok || n.Name != "renamed" {
		t.Errorf("asked again: node is %+v; want what it was", n)
	}
	if d, ok := w.s.Topology.Disk("da"); !ok || d.State != topology.DiskUp {
		t.Errorf("asked again: its disk is %+v; want it up", d)
	}
	w.refuse(admit("a", "other key"), fault.Conflict)
	w.refuse(admit("storage", "k"), fault.Conflict) // known, and never let in by a token
	sameName := admit("b", "kb")
	sameName.Change.(*AdmitNode).Node.Name = "renamed"
	w.refuse(sameName, fault.Conflict)
	odd := admit("b", "kb")
	odd.Change.(*AdmitNode).Use.Node = "c"
	w.refuse(odd, fault.InvalidArgument)
	w.must(admit("b", "kb"))
	w.refuse(admit("c", "kc"), fault.Unauthenticated) // two uses
	w.must(Command{Change: &RevokeJoin{testTrust().join.ID}})
	w.refuse(admit("b", "kb"), fault.Unauthenticated)
}

// TestARemovedNodeStaysOut: the token and the key that it joined with do not let it in
// again.
func TestARemovedNodeStaysOut(t *testing.T) {
	w := trustedWorld(t)
	c := admit("a", "ka")
	w.must(c)
	w.must(c) // its answer got lost
	w.must(Command{Change: &RemoveNode{Node: "a"}})
	w.refuse(c, fault.Unauthenticated)
}

func TestTokensAndCertificates(t *testing.T) {
	w := trustedWorld(t)
	now := testStart.Add(time.Minute)
	w.must(Command{Change: (*CreateToken)(&testTrust().token)})
	w.refuse(Command{Change: (*CreateToken)(&testTrust().token)}, fault.Conflict)
	if p, err := w.s.Trust().Authenticate(now, testTrust().tokenText); err != nil || p.Name != "loader" {
		t.Errorf("the token: got %+v, %v", p, err)
	}
	w.must(Command{Change: &RevokeToken{Token: "loader"}})
	if _, err := w.s.Trust().Authenticate(now, testTrust().tokenText); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("revoked: got %v", err)
	}
	w.refuse(Command{Change: &RevokeToken{Token: "loader"}}, fault.InvalidArgument)
	w.must(Command{Change: (*IssueCertificate)(&testTrust().certificate)})
	w.must(Command{Change: &RevokeCertificate{Certificate: "ana"}})
	if got := w.s.Trust().ClientCertificates(); len(got) != 1 || !got[0].Revoked {
		t.Errorf("certificates: got %+v; want one that is revoked", got)
	}
	w.refuse(Command{Change: &RevokeCertificate{Certificate: "bob"}}, fault.InvalidArgument)
}

// TestGossipKeys: they change only for those who know them.
func TestGossipKeys(t *testing.T) {
	w := trustedWorld(t)
	old := w.s.Trust().GossipKeys
	fresh := make([]byte, 32)
	w.must(Command{Change: &SetGossipKeys{Old: old, Keys: [][]byte{old[0], fresh}}})
	w.refuse(Command{Change: &SetGossipKeys{Old: old, Keys: [][]byte{fresh}}}, fault.Conflict)
	now := w.s.Trust().GossipKeys
	for _, keys := range [][][]byte{nil, {fresh[1:]}, {fresh, fresh, fresh}} {
		w.refuse(Command{Change: &SetGossipKeys{Old: now, Keys: keys}}, fault.InvalidArgument)
	}
	w.must(Command{Change: &SetGossipKeys{Old: now, Keys: [][]byte{fresh}}})
}

// TestLastAdmin: the last way in of an admin is not taken back by mistake.
func TestLastAdmin(t *testing.T) {
	w := trustedWorld(t)
	issue := func(serial, name string, role auth.Role, expires time.Time) {
		c := testTrust().certificate
		c.Serial, c.Name, c.Role, c.Expires = serial, name, role, expires
		w.must(Command{Change: (*IssueCertificate)(&c)})
	}
	good := testStart.Add(24 * time.Hour)
	issue("1", "root", auth.Admin, good)
	issue("2", "etl", auth.Writer, good)
	issue("3", "old", auth.Admin, testStart.Add(time.Hour))
	token := testTrust().token
	token.Name, token.Role, token.Expires = "robot", auth.Admin, good
	w.must(Command{Change: (*CreateToken)(&token)})
	w.must(Command{Change: &RevokeCertificate{Certificate: "root"}}) // the token is left
	w.must(Command{Change: &RevokeCertificate{Certificate: "etl"}, Time: testStart.Add(2 * time.Hour)})
	w.refuse(Command{Change: &RevokeToken{Token: "robot"}}, fault.Conflict) // "old" has expired
	issue("4", "next", auth.Admin, good)
	w.must(Command{Change: &RevokeToken{Token: "robot"}})
	w.refuse(Command{Change: &RevokeCertificate{Certificate: "4"}}, fault.Conflict)
	w.must(Command{Change: &RevokeCertificate{Certificate: "4", Force: true}})
	w.must(Command{Change: &RevokeCertificate{Certificate: "old"}}) // nobody to be locked out
}

// TestExpiredTrustIsForgotten: a month after, by the time of any command of trust.
func TestExpiredTrustIsForgotten(t *testing.T) {
	w := trustedWorld(t)
	w.must(Command{Change: (*CreateToken)(&testTrust().token)})
	later := testTrust().certificate
	later.Serial = "later"
	w.must(Command{Change: (*IssueCertificate)(&later), Time: testStart.Add(32 * 24 * time.Hour)})
	if s := w.s.Trust(); len(s.Tokens)+len(s.Joins) != 0 || len(s.Certificates) != 1 {
		t.Errorf("after a month: %d tokens, %d joins, %d certificates; want only the last",
			len(s.Tokens), len(s.Joins), len(s.Certificates))
	}
}

// TestFullJoinTokensFitASnapshot: a record holds one token, so none grows with
// what there is of others.
func TestFullJoinTokensFitASnapshot(t *testing.T) {
	s := withDisk()
	s.trust = testTrust().state
	s.trust.Joins = map[string]auth.JoinSecret{}
	use := auth.Use{Node: uuid.NewString(), Key: make([]byte, 32), At: testStart}
	for range 3 {
		id := uuid.NewString()
		s.trust.Joins[id] = auth.JoinSecret{
			ID:   id,
			Uses: auth.MaxJoinUses,
			Used: slices.Repeat([]auth.Use{use}, auth.MaxJoinUses),
		}
	}
	if err := checkDecoded(t)(DecodeState(bytes.NewReader(encoded(t, s)))); err != nil {
		t.Error(err)
	}
}

// TestWhoChangedTheCluster: the audit log names who made tokens and certificates, replaced keys, or
// evicted nodes and disks.
func TestWhoChangedTheCluster(t *testing.T) {
	w, _, _ := withTable(t)
	w.must(Command{Change: (*InitTrust)(&testTrust().state)})
	w.must(Command{Change: &RegisterNode{
		Node:      "other",
		Name:      "n2",
		Protocols: protocols.BuildProtocols(),
		Disks:     []topology.DiskFacts{{ID: "d2", Tier: "hot", Bytes: 1 << 40}},
	}})
	old := w.s.Trust().GossipKeys
	fresh := make([]byte, 32)
	for _, cmd := range []Command{
		{Change: (*CreateJoin)(&testTrust().join)},
		{Change: (*CreateToken)(&testTrust().token)},
		{Change: &RevokeToken{Token: "loader"}},
		{Change: (*IssueCertificate)(&testTrust().certificate)},
		{Change: &RevokeCertificate{Certificate: "ana"}},
		{Change: &SetGossipKeys{Old: old, Keys: [][]byte{old[0], fresh}}},
		{Change: &SetGossipKeys{Old: [][]byte{old[0], fresh}, Keys: [][]byte{fresh}}},
		{Change: &SetDiskState{Disk: "d2", State: topology.DiskDraining, Reason: topology.OperatorSaid}},
		{Change: &SetNodeState{Node: "other", State: topology.NodeLost, Reason: topology.OperatorSaid}},
	} {
		w.must(by("eve", cmd))
	}

	var got []string
	for _, e := range w.s.AuditLog().All() {
		if e.User == "eve" && e.Via == "token 1" {
			got = append(got, e.Change+" "+e.Object)
		}
	}
	want := []string{
		"cluster token create " + testTrust().join.ID, "token create loader", "token revoke loader",
		"cluster cert create ana",
		"cluster cert revoke ana", "cluster rekey ", "disk drain d2", "node evict n2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

// TestTemporaryTablesEndWithTheirToken: a session whose token has ended cannot drop its temporary tables, so the
// catalog does.
func TestTemporaryTablesEndWithTheirToken(t *testing.T) {
	token := testTrust().token
	schema := transport.SessionKey("a:b").Schema()
	by := []audit.Caller{{Name: token.Name, Via: auth.ViaToken + " " + token.ID, Role: auth.Admin}}
	for _, end := range []Command{
		{Change: &RevokeToken{Token: token.ID}},
		{Change: &AdvanceClock{}, Time: token.Expires.Add(time.Second)},
	} {
		w := trustedWorld(t)
		w.must(Command{Change: (*CreateToken)(&token)})
		w.must(Command{Change: &CreateSchema{Name: schema}, By: by})
		w.must(Command{Change: &CreateSchema{Name: "temp_shop"}, By: by})
		w.must(createTable(schema + ".t"))
		w.s = reencoded(t, w.s)
		if w.s.Expirable(w.s.Time()) {
			t.Fatal("the table of a valid token is due to expire")
		}

		w.must(end)
		if !w.s.Expirable(w.s.Time()) {
			t.Errorf("nothing is due to expire after %T", end.Change)
		}
		w.must(Command{Change: &ExpireVersions{}})
		if got := w.s.Namespace.Schemas(); !slices.Equal(got, []string{"temp_shop"}) {
			t.Errorf("after %T the schemas are %q; want temp_shop", end.Change, got)
		}
	}
}
