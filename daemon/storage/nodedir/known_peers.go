package nodedir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/crypt"
)

// KnownPeers is the file with everything that a node needs to contact its cluster after a start: addresses of the other
// nodes, gossip keys and certificate authorities. A starting node cannot read them from its own catalog replica,
// because only the other nodes can tell how much of it is committed. The file is updated whenever the catalog changes.
// It is safe for concurrent use.
type KnownPeers struct {
	path string
	keys *crypt.Keyring

	mu    sync.Mutex // guards known, and is held while the file is written
	known KnownPeersFile
}

// KnownPeersFile is the content of peers.json.
type KnownPeersFile struct {
	Keys  [][]byte           `json:"gossip_keys"` // the first one encrypts, all decrypt
	Nodes []auth.NodeAddress `json:"nodes"`
	Index uint64             `json:"index"` // the catalog index at which the content last changed

	// Refused has the ids of removed and locked out nodes, which the Raft snapshot of a starting node may lack.
	Refused []string `json:"refused,omitempty"`

	// IsSoleVoter means that no other node votes. It decides the cure for a damaged Raft log.
	IsSoleVoter bool `json:"sole_voter,omitempty"`

	// CAs are the cluster's certificate authorities. They let a node renew its own certificate if it expired while the
	// node was off.
	CAs []auth.CA `json:"cas,omitempty"`

	// Rotation determines which authority signs.
	Rotation auth.Rotation `json:"rotation,omitempty"`

	// S3Root is the secret behind all S3 keys. It is saved for a recovery, because checkpoints on disks have no keys.
	S3Root []byte `json:"s3_root,omitempty"`
}

// KnownPeersName is the file with the other nodes' addresses and the cluster's keys.
const KnownPeersName = "peers.json"

// LoadKnownPeers reads peers.json in a node directory. A missing file counts as empty.
func LoadKnownPeers(keys *crypt.Keyring, dir string) (*KnownPeers, error) {
	f := &KnownPeers{path: filepath.Join(dir, KnownPeersName), keys: keys}
	if err := f.read(); err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the addresses of the other nodes in %s cannot be read: %w",
			f.path, err).
			WithHint("copy the file from another node of the cluster")
	}
	return f, nil
}

func (f *KnownPeers) read() error {
	b, err := ReadFile(f.keys, f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(b, &f.known)
}

// Save durably replaces peers.json, which holds the other nodes' addresses and the cluster's keys. It writes nothing if
// nothing has changed.
func (f *KnownPeers) Save(known KnownPeersFile) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	unchanged := f.known
	unchanged.Index = max(unchanged.Index, known.Index) // a recovery may lower it
	if reflect.DeepEqual(known, unchanged) {
		return nil
	}

	b, err := json.MarshalIndent(known, "", "  ")
	if err != nil {
		return err
	}
	if err := ReplaceFile(f.path, f.keys.Encrypt(append(b, '\n'), 0), 0o600); err != nil {
		return err
	}
	f.known = known
	return nil
}

// Update copies node addresses, keys and certificate authorities from a catalog state to peers.json. Unless the
// replica has caught up, a state that is older than the file is ignored: a start begins with the last Raft snapshot.
func (f *KnownPeers) Update(view *catalog.State, caughtUp, isSoleVoter bool) error {
	trust := view.Trust()
	isStale := !caughtUp && f.IsAheadOf(view)
	if len(trust.GossipKeys) == 0 || isStale {
		return nil
	}
	return f.Save(KnownPeersFile{
		Index:       view.Index(),
		Nodes:       Addresses(view),
		Refused:     view.Topology.RefusedNodes(),
		IsSoleVoter: isSoleVoter,
		Keys:        trust.GossipKeys,
		CAs:         trust.CAs,
		Rotation:    trust.Rotation,
		S3Root:      trust.S3Root,
	})
}

// Addresses returns the addresses of all nodes that are not lost.
func Addresses(view *catalog.State) (all []auth.NodeAddress) {
	for _, n := range view.Topology.Nodes() {
		if n.State != topology.NodeLost && n.Address != "" {
			all = append(all, auth.NodeAddress{Node: n.ID, Address: n.Address, Gossip: n.Gossip})
		}
	}
	return all
}

// IsAheadOf reports whether the file was written from a later catalog state than view.
func (f *KnownPeers) IsAheadOf(view *catalog.State) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known.Index > view.Index()
}

// Refuses reports whether a node was removed or locked out, according to the file or to view, whichever is newer.
func (f *KnownPeers) Refuses(view *catalog.State, node string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known.Index > view.Index() {
		return slices.Contains(f.known.Refused, node)
	}
	return slices.Contains(view.Topology.RefusedNodes(), node)
}

// Address returns the last known host:port of a node, or "".
func (f *KnownPeers) Address(node string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.known.Nodes {
		if n.Node == node {
			return n.Address
		}
	}
	return ""
}

// NodesExcept returns the ids of all known nodes except the given node.
func (f *KnownPeers) NodesExcept(but string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var ids []string
	for _, n := range f.known.Nodes {
		if n.Node != but {
			ids = append(ids, n.Node)
		}
	}
	return ids
}

// Trust returns the cluster's certificate authorities and keys from peers.json, which suffice to sign certificates.
func (f *KnownPeers) Trust(cluster string) (t auth.State, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return auth.State{
		Cluster:    cluster,
		CAs:        f.known.CAs,
		Rotation:   f.known.Rotation,
		GossipKeys: f.known.Keys,
		S3Root:     f.known.S3Root,
	}, len(f.known.CAs) > 0
}

// KeysIn returns the cluster keys saved in a stopped node's directory. They are empty if the file is missing or
// damaged.
func KeysIn(keys *crypt.Keyring, dir, cluster string) auth.State {
	f, err := LoadKnownPeers(keys, dir)
	if err != nil {
		return auth.State{}
	}
	t, _ := f.Trust(cluster)
	return t
}

// Keys returns the gossip keys. The first one encrypts.
func (f *KnownPeers) Keys() [][]byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known.Keys
}

// GossipAddresses returns the gossip addresses of all known nodes except the given node.
func (f *KnownPeers) GossipAddresses(but string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := map[string]bool{}
	for _, n := range f.known.Nodes {
		if n.Node != but && n.Gossip != "" {
			all[n.Gossip] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
