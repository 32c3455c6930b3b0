package auth

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/tuning"
)

// State has a cluster's certificate authorities, keys, tokens and client certificates. It is immutable: methods are
// pure functions that return a changed copy. Their argument now is the catalog command's time, the same on every node.
// A State contains secrets: anyone who can read it can impersonate every node.
type State struct {
	Cluster    string   `json:"cluster"`
	CAs        []CA     `json:"cas"`                // the newest first; all are trusted
	Rotation   Rotation `json:"rotation,omitempty"` // selects the signing authority; see WithRotation
	GossipKeys [][]byte `json:"gossip_keys"`        // AES-256; the first encrypts, all decrypt
	// all S3 keys are derived from it; nil until the first one is needed
	S3Root       []byte                 `json:"s3_root,omitempty"`
	Joins        map[string]JoinSecret  `json:"joins,omitempty"`
	Tokens       map[string]AccessToken `json:"tokens,omitempty"`
	Certificates map[string]Certificate `json:"certificates,omitempty"` // client certificates by serial
	Provider     *wire.Provider         `json:"provider,omitempty"`     // nil: there are no logins
}

// Limits on the number of tokens and certificates.
const (
	MaxJoins        = 256
	MaxTokens       = 10_000
	MaxCertificates = 10_000
)

const gossipKeySize = 32

// NewState creates a new cluster's certificate authority and gossip key. Only the first node calls it; the other nodes
// get the state through the catalog.
func NewState(cluster string, now time.Time, random io.Reader) (State, error) {
	if !pki.IsUUID(cluster) {
		return State{}, fault.Errorf(fault.InvalidArgument, "%s is not a cluster's UUID", credential.Quote(cluster))
	}
	ca, err := newCA(cluster, now)
	if err != nil {
		return State{}, err
	}
	key, err := NewGossipKey(random)
	if err != nil {
		return State{}, err
	}
	return State{Cluster: cluster, CAs: []CA{ca}, GossipKeys: [][]byte{key}}, nil
}

// NewGossipKey returns a random AES-256 key for encrypting gossip.
func NewGossipKey(random io.Reader) ([]byte, error) { return randomBytes(random, gossipKeySize) }

// WithGossipKeys returns s with one or two new gossip keys. It returns fault.Conflict if the current keys differ from
// the argument old, because a concurrent change came first.
func (s State) WithGossipKeys(old, keys [][]byte) (State, error) {
	switch {
	case !slices.EqualFunc(s.GossipKeys, old, bytes.Equal):
		return s, fault.Errorf(fault.Conflict, "the gossip keys were changed concurrently").
			WithHint("tarn cluster rekey")
	case len(keys) < 1 || len(keys) > 2 ||
		slices.ContainsFunc(keys, func(k []byte) bool { return len(k) != gossipKeySize }):
		return s, fault.Errorf(fault.InvalidArgument, "gossip needs one or two keys of %d bytes", gossipKeySize)
	}
	s.GossipKeys = keys
	return s, nil
}

// Roots returns the trusted certificate authorities.
func (s State) Roots() (*Roots, error) {
	certs := make([][]byte, len(s.CAs))
	for i, ca := range s.CAs {
		certs[i] = ca.Certificate
	}
	r, err := NewRoots(certs...)
	if err == nil && r.Cluster() != s.Cluster {
		return nil, fault.Errorf(fault.Corrupt, "cluster %s has the certificate authority of cluster %s",
			s.Cluster, r.Cluster())
	}
	return r, err
}

// WithoutKeys returns s without its secrets: the certificate authorities' private keys, the gossip keys and the S3 root
// secret. The remaining certificates and token hashes are safe to store on data disks.
func (s State) WithoutKeys() State {
	public := make([]CA, len(s.CAs))
	for i, ca := range s.CAs {
		public[i] = CA{Certificate: ca.Certificate}
	}
	s.CAs = public
	s.GossipKeys = nil
	s.S3Root = nil
	return s
}

// HasKeys reports whether s has the certificate authority's private key and a gossip key, which checkpoints on data
// disks omit.
func (s State) HasKeys() bool {
	return len(s.CAs) > 0 && len(s.CAs[0].Key) > 0 && len(s.GossipKeys) > 0
}

// WithKeysOf returns s with other's certificate authorities, gossip keys and S3 root secret.
func (s State) WithKeysOf(other State) State {
	s.CAs = other.CAs
	s.Rotation = other.Rotation
	s.GossipKeys = other.GossipKeys
	s.S3Root = other.S3Root
	return s
}

// SignNode issues a node certificate for a certificate signing request, and returns the chain in DER. The caller must
// have verified that the request comes from this node, by a join token (Admit) or by its current certificate.
func (s State) SignNode(now time.Time, csr []byte, node string) ([][]byte, error) {
	return s.sign(now, csr, Identity{Cluster: s.Cluster, Role: Node, Name: node}, NodeLife)
}

func (s State) sign(now time.Time, csr []byte, id Identity, life time.Duration) ([][]byte, error) {
	ca, err := s.authorityFor(id.Role)
	if err != nil {
		return nil, err
	}
	pub, err := readCSR(csr)
	if err != nil {
		return nil, err
	}
	chain, err := ca.sign(now, pub, id, life)
	if err != nil {
		return nil, err
	}
	return append(chain, s.otherAuthorities(ca)...), nil
}

// Pruned returns s without tokens and client certificates that expired more than a month before now. Until then, lists
// and error messages can show them.
func (s State) Pruned(now time.Time) State {
	old := func(expires time.Time) bool {
		return !expires.IsZero() && now.Sub(expires) > tuning.Period(keepExpired)
	}
	s.Joins = without(s.Joins, func(j JoinSecret) bool { return old(j.Expires) })
	s.Tokens = without(s.Tokens, func(t AccessToken) bool { return old(t.Expires) })
	s.Certificates = without(s.Certificates, func(c Certificate) bool { return old(c.Expires) })
	return s
}

const keepExpired = 30 * 24 * time.Hour

// with returns a copy of m with m[key] = v.
func with[V any](m map[string]V, key string, v V) map[string]V {
	m = maps.Clone(m)
	if m == nil {
		m = map[string]V{}
	}
	m[key] = v
	return m
}

// without returns a copy of m without the values for which drop is true, or m itself if there are none.
func without[V any](m map[string]V, drop func(V) bool) map[string]V {
	for _, v := range m {
		if drop(v) {
			m = maps.Clone(m)
			maps.DeleteFunc(m, func(_ string, v V) bool { return drop(v) })
			return m
		}
	}
	return m
}

// sorted returns the values of m, ordered by compare.
func sorted[V any](m map[string]V, compare func(a, b V) int) []V {
	return slices.SortedFunc(maps.Values(m), compare)
}

// expired reports whether the time expires has passed. Zero means never.
func expired(expires, now time.Time) bool { return !expires.IsZero() && !now.Before(expires) }
