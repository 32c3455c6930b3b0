package daemon

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/port/flight"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/crypt"
)

// Join has the parameters to join a cluster.
type Join struct {
	Address string // host:port of any node of the cluster
	Token   string // join token, from "tarn cluster token create"
}

// clusterOf returns the UUID of the cluster to join, or "" for none. An existing node in dir needs neither address nor
// token.
func (j Join) clusterOf(dir string) (string, error) {
	isIncomplete := j.Address == "" || j.Token == ""
	switch {
	case j == (Join{}), isIncomplete && isNodeDir(dir):
		return "", nil
	case isIncomplete:
		return "", fault.Errorf(fault.InvalidArgument,
			"joining a cluster requires both a node address and a join token").
			WithHint("tarn server --join HOST:PORT --token TOKEN; tarn cluster token creates a token")
	}
	t, err := auth.ParseJoinToken(j.Token)
	return t.Cluster, err
}

// isNodeDir reports whether a directory belongs to a node.
func isNodeDir(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, nodedir.IdentityName))
	return err == nil
}

const keyName = "node.key"

// join requests admission to the cluster, and saves the certificate. After an
// interruption it continues with the same key, so that the token is used only once.
func (n *Node) join(ctx context.Context, address string) error {
	if n.cfg.Join.Address == "" || n.cfg.Join.Token == "" {
		return fault.Errorf(fault.Unavailable, "the node in %s has not joined its cluster yet", n.cfg.Dir).
			WithHint("start it with --join HOST:PORT --token TOKEN")
	}

	key, err := joinKey(ctx, n.cfg.Keys.Master, n.cfg.Dir)
	if err != nil {
		return err
	}

	facts := auth.NodeFacts{
		Node:      n.id.Node,
		Name:      n.cfg.Name,
		Addr:      address,
		Zone:      n.cfg.Zone,
		Version:   n.cfg.Version,
		Protocols: n.cfg.Protocols.String(),
	}
	if n.cfg.Keys.Master != nil {
		facts.MasterKey, err = crypt.CurrentMaster(ctx, n.cfg.Keys.Master)
		if err != nil {
			return err
		}
	}
	joiner, err := auth.NewJoiner(n.clock.Now(), n.cfg.Join.Token, facts, key)
	if err != nil {
		return err
	}

	dialing, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	conn, err := n.cfg.Sockets.DialContext(dialing, "tcp", n.cfg.Join.Address)
	if err != nil {
		return fault.Errorf(fault.Unavailable, "joining at %s: %w", n.cfg.Join.Address, err).
			WithHint("is that the host:port of a node of the cluster?")
	}

	joined, err := joiner.Ask(ctx, conn, n.clock.Now)
	if err != nil {
		return err
	}

	return n.keepJoined(ctx, joined)
}

// keepJoined durably saves the cluster's response to a join request.
func (n *Node) keepJoined(ctx context.Context, j auth.Joined) (err error) {
	n.keys = keystore.Plain(n.cfg.Keys.Backup)
	if n.cfg.Keys.Master != nil {
		n.keys, err = n.id.AdoptKeys(ctx, n.cfg.Keys, n.cfg.Dir, j.KeyRing)
		if err != nil {
			return err
		}
	}

	f, err := nodedir.LoadKnownPeers(n.keys.Keys, n.cfg.Dir)
	if err != nil {
		return err
	}

	if err := f.Save(nodedir.KnownPeersFile{Keys: j.GossipKeys, Nodes: j.Nodes, Index: j.Index}); err != nil {
		return err
	}

	if err := nodedir.WriteCertificate(n.keys.Keys, n.cfg.Dir, j.Certificate); err != nil {
		return err
	}

	n.id.Joining = false
	n.id.Secured = true
	if err := n.id.Write(n.cfg.Dir); err != nil {
		return err
	}

	return os.Remove(filepath.Join(n.cfg.Dir, keyName))
}

// joinKey loads or creates the private key for this node's join request. It is saved before its first use, so that a
// retry uses the same key. With a master key it is saved encrypted. It is replaced if the master key has changed, as
// after a refused request.
func joinKey(ctx context.Context, master crypt.Master, dir string) (*ecdsa.PrivateKey, error) {
	at := filepath.Join(dir, keyName)
	der, err := readJoinKey(ctx, master, at)
	switch {
	case errors.Is(err, fs.ErrNotExist), fault.IsCode(err, fault.InvalidArgument):
		return newJoinKey(ctx, master, at)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", at, err)
	case der == nil:
		return newJoinKey(ctx, master, at)
	}

	key, err := x509.ParseECPrivateKey(der)
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "%s: %w", at, err)
	}
	return key, nil
}

// readJoinKey returns the saved private key in DER. It is nil if the key is encrypted and there is no master key.
func readJoinKey(ctx context.Context, master crypt.Master, at string) ([]byte, error) {
	b, err := os.ReadFile(at)
	if err != nil {
		return nil, err
	}
	var saved savedJoinKey
	if err := json.Unmarshal(b, &saved); err != nil {
		return nil, err
	}
	if master == nil {
		return saved.Plain, nil
	}
	return master.Unwrap(ctx, saved.Wrapped)
}

// savedJoinKey has a private key in DER, in one of its fields.
type savedJoinKey struct {
	Plain   []byte        `json:"plain,omitempty"`
	Wrapped crypt.Wrapped `json:"wrapped,omitzero"`
}

func newJoinKey(ctx context.Context, master crypt.Master, at string) (*ecdsa.PrivateKey, error) {
	key, err := auth.NewKey()
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, err
	}

	saved := savedJoinKey{Plain: der}
	if master != nil {
		wrapped, err := master.Wrap(ctx, der)
		if err != nil {
			return nil, err
		}
		saved = savedJoinKey{Wrapped: wrapped}
	}
	b, _ := json.Marshal(saved) // these types always encode
	return key, nodedir.ReplaceFile(at, b, 0o600)
}

// admit adds a node with a valid join token to the cluster; see auth.ServeJoins.
func (n *Node) admit(ctx context.Context, r auth.JoinRequest) (auth.JoinAnswer, error) {
	if !n.serving.Load() {
		return auth.JoinAnswer{}, flight.ErrStarting
	}

	view, err := n.engine.Catalog.Read(ctx)
	if err != nil {
		return auth.JoinAnswer{}, err
	}

	protocols, err := protocols.ParseProtocolRange(r.Facts.Protocols)
	if err != nil {
		return auth.JoinAnswer{}, fault.Errorf(fault.InvalidArgument, "%w", err)
	}

	a, err := view.Trust().Admit(n.clock.Now(), r)
	if err != nil {
		return auth.JoinAnswer{}, err
	}
	if err := checkMasterKey(view.Keys.Ring, r.Facts.MasterKey); err != nil {
		return auth.JoinAnswer{}, err
	}
	if r.IsRemote {
		if err := checkReachable(a.Facts.Name, a.Facts.Addr); err != nil {
			return auth.JoinAnswer{}, err
		}
		if err := checkReachable(n.cfg.Name, n.network.address); err != nil {
			return auth.JoinAnswer{}, err
		}
	}
	a.Answer.KeyRing = view.Keys.Ring
	a.Answer.Nodes = n.seedNodes(view)
	a.Answer.Index = view.Index()

	admission := &catalog.AdmitNode{
		Join: a.Join,
		Use:  a.Use,
		Node: catalog.RegisterNode{
			Node:      a.Facts.Node,
			Name:      a.Facts.Name,
			Address:   a.Facts.Addr,
			Gossip:    a.Facts.Gossip,
			Zone:      a.Facts.Zone,
			Version:   a.Facts.Version,
			Protocols: protocols,
		},
	}
	if _, err := n.engine.Catalog.Change(ctx, catalog.Command{Change: admission}); err != nil {
		return auth.JoinAnswer{}, err
	}

	n.cfg.Logger.Info("a node has joined",
		"node", a.Facts.Node, "name", a.Facts.Name, "address", a.Facts.Addr, "token", a.Join)
	return a.Answer, nil
}

// seedNodes returns the addresses of this node and of the voters. A new node finds all other nodes by gossip.
func (n *Node) seedNodes(view *catalog.State) []auth.NodeAddress {
	isSeed := map[string]bool{}
	for _, server := range n.engine.Catalog.Servers() {
		isSeed[server.Node] = server.Voter || server.Node == n.id.Node
	}
	return slices.DeleteFunc(nodedir.Addresses(view), func(a auth.NodeAddress) bool { return !isSeed[a.Node] })
}

// checkMasterKey rejects a joining node that could not decrypt the key ring, or that expects encryption in a lake
// without it.
func checkMasterKey(ring crypt.Ring, given string) error {
	switch {
	case given == ring.Master:
		return nil
	case ring.IsZero():
		return fault.Errorf(fault.InvalidArgument,
			"the joining node has a master key, but the cluster was created without encryption").
			WithHint("omit --master-key")
	case given == "":
		return fault.Errorf(fault.InvalidArgument,
			"the cluster is encrypted, but the joining node was started without --master-key").
			WithHint("specify master key %s", ring.Master)
	}
	return fault.Errorf(fault.InvalidArgument,
		"the cluster is encrypted with master key %s, but the joining node has master key %s", ring.Master, given).
		WithHint("give the joining node the same --master-key as the other nodes")
}

// refuseForeign handles a peer with a different catalog recovery history or an incompatible protocol. If the cluster
// was recovered without this node, or uses a protocol that this build does not support, this node stops.
func (n *Node) refuseForeign(other replica.Hello, why error) {
	own := n.engine.Catalog.Hello()
	hasWrongBuild := other.Protocol > own.Protocols.Known().Newest || own.HasSkippedRelease(other)
	switch {
	case catalog.NewerLineage(other.Lineage, own.Lineage):
		why = fault.Errorf(fault.Conflict,
			"the cluster was recovered without this node, whose catalog is no longer valid").
			WithHint("stop this node, then: %s", n.commandLine("tarn recover --rejoin"))
	case !catalog.SameLineage(other.Lineage, own.Lineage) || !hasWrongBuild:
		n.cfg.Logger.Warn("a node was rejected", "lineage", other.Lineage, "protocols", other.Protocols, "error", why)
		return
	}

	n.cancelStart(why)
	if n.serving.Load() {
		n.fail(why)
	}
}
