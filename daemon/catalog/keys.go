package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/crypt"
)

func init() { register(&SetKeyRing{}, &NoteKeyRing{}, &NoteArchiveKeyRing{}, &ConfirmMasterKey{}) }

// Keys is the state of encryption at rest; the zero value means that the lake is not encrypted. It has no secret in
// plain text.
//
// A rotation has two phases. SetKeyRing distributes a new lake key. It becomes active when every node that is up has
// decrypted and stored the ring, so no node meets a segment whose key it lacks.
type Keys struct {
	Ring    crypt.Ring  `json:"ring"`
	Active  crypt.KeyID `json:"active"`  // encrypts new files
	Changed time.Time   `json:"changed"` // when the ring last changed

	// Saved has the fingerprints of the master keys that the operator has confirmed.
	Saved []string            `json:"saved,omitempty"`
	Nodes map[string]NodeKeys `json:"nodes,omitempty"` // maps node ids to their keys

	// Archives has the revision of the ring in each vault with archived rows, by name.
	Archives map[string]int64 `json:"archives,omitempty"`
}

// NodeKeys is the revision of the key ring that a node has stored, a revision that it cannot store, and its last error.
type NodeKeys struct {
	Revision int64  `json:"revision"`
	Refused  int64  `json:"refused,omitempty"`
	Problem  string `json:"problem,omitempty"`
}

// IsEncrypted reports whether the lake is encrypted at rest.
func (k Keys) IsEncrypted() bool { return !k.Ring.IsZero() }

// CheckSaved returns an error unless the operator has confirmed a copy of a ring's master key, or a key service keeps
// it.
func (k Keys) CheckSaved(r crypt.Ring) error {
	if r.IsZero() || r.IsManaged() || slices.Contains(k.Saved, r.Master) {
		return nil
	}
	return fault.Errorf(fault.Conflict,
		"master key %s is not confirmed as saved; without it, neither disks nor backups can be read", r.Master).
		WithHint("save a copy of the key outside the cluster, then run: tarn key confirm COPY")
}

// NodesWithoutKeyRing returns the nodes for which a rotation waits: they have not stored the current key ring, and are
// up or have refused it.
func NodesWithoutKeyRing(s *State) []*topology.Node {
	return slices.DeleteFunc(s.Topology.Nodes(), func(n *topology.Node) bool {
		note := s.Keys.Nodes[n.ID]
		hasRefused := note.Refused == s.Keys.Ring.Revision && n.State != topology.NodeLost
		return note.Revision == s.Keys.Ring.Revision || (n.State != topology.NodeUp && !hasRefused)
	})
}

// KeyActivationIsDue reports whether the next NoteKeyRing would complete a rotation.
func KeyActivationIsDue(s *State) bool {
	return s.Keys.Active != s.Keys.Ring.Newest && len(NodesWithoutKeyRing(s)) == 0
}

// SetKeyRing replaces the key ring by a later revision that has all its keys.
type SetKeyRing crypt.Ring

func (*SetKeyRing) kind() changeKind {
	return changeKind{"set_key_ring", routine | onFollower | onFullDisk}
}

func (c *SetKeyRing) audit(before *State, _ Result) audit.Entry {
	if !before.Keys.IsEncrypted() || before.Keys.Ring.Newest == c.Newest {
		return audit.Entry{}
	}
	return audit.Entry{Change: "key rotate", Object: c.Newest.String(), Detail: "master key " + c.MasterText()}
}

func (c *SetKeyRing) apply(s *State) (Result, error) {
	ring := crypt.Ring(*c)
	if !ring.Has(ring.Newest) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the key ring lacks its newest key")
	}
	if ring.Revision <= s.Keys.Ring.Revision || !ring.Covers(s.Keys.Ring) {
		return Result{}, fault.Errorf(fault.Conflict, "the key ring was changed concurrently").
			WithHint("tarn key status")
	}
	if !s.Keys.IsEncrypted() {
		s.Keys.Active = ring.Newest
	}
	if ring.Master != s.Keys.Ring.Master { // a return to the retired master key needs a new confirmation
		s.Keys.Saved = base.WithoutName(s.Keys.Saved, s.Keys.Ring.Master)
	}
	s.Keys.Ring = ring
	s.Keys.Changed = s.time
	return Result{}, nil
}

// NoteKeyRing records a node's key ring, and completes a rotation if that is due.
type NoteKeyRing struct {
	Node string `json:"node"`
	NodeKeys
}

func (*NoteKeyRing) kind() changeKind {
	return changeKind{"note_key_ring", routine | onFollower | onFullDisk}
}

func (*NoteKeyRing) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteKeyRing) apply(s *State) (Result, error) {
	nodes := map[string]NodeKeys{}
	maps.Copy(nodes, s.Keys.Nodes)
	nodes[c.Node] = c.NodeKeys
	maps.DeleteFunc(nodes, func(id string, _ NodeKeys) bool {
		_, exists := s.Topology.Node(id)
		return !exists
	})
	s.Keys.Nodes = nodes
	if KeyActivationIsDue(s) {
		s.Keys.Active = s.Keys.Ring.Newest
	}
	return Result{}, nil
}

// NoteArchiveKeyRing records the revision of the key ring in a vault with archived rows.
type NoteArchiveKeyRing struct {
	Vault    string `json:"vault"`
	Revision int64  `json:"revision"`
}

func (*NoteArchiveKeyRing) kind() changeKind {
	return changeKind{"note_archive_key_ring", routine | onFollower}
}

func (*NoteArchiveKeyRing) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteArchiveKeyRing) apply(s *State) (Result, error) {
	archives := map[string]int64{}
	maps.Copy(archives, s.Keys.Archives)
	archives[c.Vault] = c.Revision
	s.Keys.Archives = archives
	return Result{}, nil
}

// ConfirmMasterKey records that the operator has a copy of a master key.
type ConfirmMasterKey struct {
	Fingerprint string `json:"fingerprint"`
}

func (*ConfirmMasterKey) kind() changeKind {
	return changeKind{"confirm_master_key", routine | onFollower | onFullDisk}
}

func (c *ConfirmMasterKey) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "key confirm", Object: c.Fingerprint}
}

func (c *ConfirmMasterKey) apply(s *State) (Result, error) {
	if err := base.CheckText("fingerprint of the master key", c.Fingerprint, base.MaxIDBytes); err != nil {
		return Result{}, err
	}
	s.Keys.Saved = append(base.WithoutName(s.Keys.Saved, c.Fingerprint), c.Fingerprint)
	return Result{}, nil
}
