package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&InitTrust{}, &RotateAuthority{}, &SetGossipKeys{}, &SetS3Root{}) }

// InitTrust sets the certificate authority of a new cluster, once (see auth.NewState). A second authority would lock
// out every client that trusts the first.
type InitTrust auth.State

func (*InitTrust) kind() changeKind { return changeKind{"init_trust", onFollower} }

func (*InitTrust) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *InitTrust) apply(s *State) (Result, error) {
	t := auth.State(*c)
	if s.trust.Cluster != "" {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster already has a certificate authority")
	}
	if len(t.Joins)+len(t.Tokens)+len(t.Certificates) > 0 || len(t.GossipKeys) == 0 {
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"a new cluster must have a gossip key, and no tokens or certificates")
	}
	if _, err := t.Roots(); err != nil {
		return Result{}, err
	}
	s.trust = t
	return Result{}, nil
}

// RotateAuthority performs one step of a certificate authority rotation; see auth.State.WithRotation.
type RotateAuthority struct {
	To   auth.Rotation `json:"to,omitempty"`
	Next *auth.CA      `json:"next,omitempty"`
}

func (*RotateAuthority) kind() changeKind { return changeKind{"rotate_authority", onFollower} }

func (c *RotateAuthority) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster rotate-authority", Detail: rotationSteps[c.To]}
}

func (c *RotateAuthority) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithRotation(c.To, c.Next) })
}

var rotationSteps = map[auth.Rotation]string{
	auth.RotateClients: "a new authority for clients",
	auth.RotateNodes:   "new certificates for nodes",
	auth.RotateNot:     "the old authority is refused",
}

// SetGossipKeys replaces the gossip keys if they still equal Old. The first key encrypts, all keys decrypt.
type SetGossipKeys struct {
	Old  [][]byte `json:"old"`
	Keys [][]byte `json:"keys"`
}

func (*SetGossipKeys) kind() changeKind { return changeKind{"set_gossip_keys", onFollower} }

func (c *SetGossipKeys) audit(*State, Result) audit.Entry {
	if len(c.Keys) != 1 { // only the last of three steps is recorded
		return audit.Entry{}
	}
	return audit.Entry{Change: "cluster rekey"}
}

func (c *SetGossipKeys) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithGossipKeys(c.Old, c.Keys) })
}

// SetS3Root sets the secret from which S3 keys are derived (auth.State.S3Root), unless it is already set.
type SetS3Root struct {
	Root []byte `json:"root"`
}

func (*SetS3Root) kind() changeKind { return changeKind{"set_s3_root", onFollower} }

func (*SetS3Root) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SetS3Root) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithS3Root(c.Root) })
}

// trustChange returns the cluster's tokens, certificates and keys after a change.
type trustChange func(auth.State) (auth.State, error)

// changeTrust applies a change to tokens, certificates or keys, and removes entries that expired long ago.
func (s *State) changeTrust(change trustChange) (Result, error) {
	if s.trust.Cluster == "" {
		return Result{}, fault.Errorf(fault.Unavailable, "the cluster has no certificate authority yet").
			WithHint("wait until the node has caught up; on a single node that was never part of a cluster: " +
				"tarn cluster init --dir DIR")
	}
	next, err := change(s.trust)
	if err != nil {
		return Result{}, err
	}
	s.trust = next.Pruned(s.ExpiryTime())
	return Result{}, nil
}

// Trust returns the certificate authority, tokens and certificates of the cluster, or the zero State before InitTrust.
// It contains secrets. Do not change it, because it is shared.
func (s *State) Trust() auth.State { return s.trust }

// ForDisks returns the catalog state to store in checkpoints on data disks. It has no secret keys, because disks are
// lost, sold and sent in for repair. KeysFrom restores the keys.
func (s *State) ForDisks() *State {
	next := *s
	next.dropParts() // a recovery cannot complete them
	for _, k := range objectKinds {
		if k.removeSecrets != nil {
			k.removeSecrets(&next)
		}
	}
	if s.trust.Cluster != "" {
		next.trust = s.trust.WithoutKeys()
	}
	return &next
}

// KeysFrom returns a checkpoint's catalog state with the secret keys that a node has stored elsewhere. Without such
// keys, the result has no certificate authority, tokens or certificates, and needs InitTrust.
func (s *State) KeysFrom(kept auth.State) *State {
	if s.trust.Cluster == "" || s.trust.HasKeys() {
		return s
	}
	next := *s
	next.trust = auth.State{}
	if kept.HasKeys() {
		next.trust = s.trust.WithKeysOf(kept)
	}
	return &next
}
