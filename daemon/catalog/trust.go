package catalog

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/fault"
)

// AdmitNode adds a node to the cluster: the use of its join token and its entry, both or neither.
// Its certificate was signed before (auth.State.Admit) and is handed out afterwards.
type AdmitNode struct {
	Join string       `json:"join"` // id of the token
	Use  auth.Use     `json:"use"`
	Node RegisterNode `json:"node"` // without disks, which the node registers when it starts
}

// RevokeJoin revokes a join token.
type RevokeJoin struct {
	ID string `json:"id"`
}

// RevokeToken revokes access tokens by id or name. Without Force, the tokens of the last admin
// cannot be revoked.
type RevokeToken struct {
	Token string `json:"token"`
	Force bool   `json:"force,omitempty"`
}

// RevokeCertificate revokes client certificates by serial or name. Without Force, the certificates
// of the last admin cannot be revoked.
type RevokeCertificate struct {
	Certificate string `json:"certificate"`
	Force       bool   `json:"force,omitempty"`
}

// Trust returns the authority, tokens and certificates of the cluster, or the zero State before
// InitTrust. It contains secrets. Do not change it, because it is shared.
func (s *State) Trust() auth.State { return s.trust }

// ForDisks returns the state as checkpoints on disks have it: without the keys of the cluster,
// because disks are lost, sold and sent in for repair. KeysFrom brings them back.
func (s *State) ForDisks() *State {
	next := *s
	next.parts = immutable.NewMap[string, parts]() // a recovery cannot complete them
	if s.vaults.Len() > 0 {
		next.vaults = immutable.NewMap[string, Vault]()
		for _, v := range s.vaults.Values() {
			v.Key = ""
			next.vaults.Set(v.Name, v)
		}
	}
	if s.trust.Cluster != "" {
		next.trust = s.trust.WithoutKeys()
	}
	return &next
}

// KeysFrom returns the state of a checkpoint with the keys that a node has kept elsewhere. If there
// are none, the result has no authority, tokens and certificates, and needs InitTrust.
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

// applyTrust applies commands about tokens, certificates and keys, and removes entries that expired
// long ago. It uses the time of the command, which is the same on every node.
func (s *State) applyTrust(cmd Command) (Result, error) {
	if cmd.InitTrust != nil {
		return Result{}, s.initTrust(*cmd.InitTrust)
	}
	if s.trust.Cluster == "" {
		return Result{}, fault.Errorf(fault.Unavailable, "the cluster has no certificate authority yet").
			WithHint("wait until the node has caught up; if it has always been alone: tarn cluster init --dir DIR")
	}
	next, err := s.changeTrust(cmd)
	if err != nil {
		return Result{}, err
	}
	s.trust = next.Pruned(s.time)
	return Result{}, nil
}

func (s *State) changeTrust(cmd Command) (auth.State, error) {
	switch {
	case cmd.CreateJoin != nil:
		return s.trust.WithJoin(s.time, *cmd.CreateJoin)
	case cmd.RevokeJoin != nil:
		return s.trust.WithoutJoin(cmd.RevokeJoin.ID)
	case cmd.AdmitNode != nil:
		return s.admitNode(*cmd.AdmitNode)
	case cmd.CreateToken != nil:
		return s.trust.WithToken(s.time, *cmd.CreateToken)
	case cmd.RevokeToken != nil:
		next, err := s.trust.WithoutToken(cmd.RevokeToken.Token)
		return s.requireAdmin(next, err, cmd.RevokeToken.Force)
	case cmd.IssueCertificate != nil:
		return s.trust.WithCertificate(s.time, *cmd.IssueCertificate)
	case cmd.RotateAuthority != nil:
		return s.trust.WithRotation(s.time, cmd.RotateAuthority.To, cmd.RotateAuthority.Next)
	case cmd.SetS3Root != nil:
		return s.trust.WithS3Root(cmd.SetS3Root.Root)
	case cmd.SetGossipKeys != nil:
		return s.trust.WithGossipKeys(cmd.SetGossipKeys.Old, cmd.SetGossipKeys.Keys)
	}

	next, err := s.trust.WithoutCertificate(cmd.RevokeCertificate.Certificate)
	return s.requireAdmin(next, err, cmd.RevokeCertificate.Force)
}

// requireAdmin rejects a revocation after which no admin is left, unless force is set.
func (s *State) requireAdmin(next auth.State, err error, force bool) (auth.State, error) {
	if err != nil || force {
		return next, err
	}
	return next, s.trust.CheckAdminLeft(next, s.time)
}

// initTrust sets the authority of a new cluster, once. Another authority later would lock out
// everyone who trusts the first.
func (s *State) initTrust(t auth.State) error {
	if s.trust.Cluster != "" {
		return fault.Errorf(fault.Conflict, "the cluster already has a certificate authority")
	}
	if len(t.Joins)+len(t.Tokens)+len(t.Certificates) > 0 || len(t.GossipKeys) == 0 {
		return fault.Errorf(fault.InvalidArgument, "a new cluster must have a gossip key, and no tokens or certificates")
	}
	if _, err := t.Roots(); err != nil {
		return err
	}
	s.trust = t
	return nil
}

// admitNode adds a node. If the same node with the same key asks again, it succeeds without a
// change. Another node with the same UUID is rejected.
func (s *State) admitNode(c AdmitNode) (auth.State, error) {
	if c.Use.Node != c.Node.Node || len(c.Node.Disks) > 0 {
		return s.trust, fault.Errorf(fault.InvalidArgument, "the join token is for node %q without disks, but the new node is %q with %d disks", c.Use.Node, c.Node.Node, len(c.Node.Disks))
	}

	next, err := s.trust.WithUse(s.time, c.Join, c.Use)
	if err != nil {
		return s.trust, err
	}

	_, there := s.nodes.Get(c.Node.Node)
	again := len(next.Joins[c.Join].Used) == len(s.trust.Joins[c.Join].Used)
	switch {
	case !there && again:
		return s.trust, fault.Errorf(fault.Unauthenticated, "node %s was removed from the cluster", c.Node.Node).
			WithHint("to add the machine again, start it in an empty directory with a new join token")
	case !there:
		_, err := s.registerNode(c.Node)
		return next, err
	case again:
		return next, nil
	}

	return s.trust, fault.Errorf(fault.Conflict, "node %s already exists", c.Node.Node).
		WithHint("start it with its old directory, or join with an empty one as a new node")
}

// changesTrust reports whether applyTrust handles the command.
func (c Command) changesTrust() bool {
	return c.InitTrust != nil || c.CreateJoin != nil || c.AdmitNode != nil || c.CreateToken != nil || c.IssueCertificate != nil || c.SetGossipKeys != nil || c.RotateAuthority != nil || c.SetS3Root != nil || c.revokes()
}

func (c Command) revokes() bool {
	return c.RevokeJoin != nil || c.RevokeToken != nil || c.RevokeCertificate != nil
}

// RotateAuthority does one step of the replacement of the authority; see auth.State.WithRotation.
type RotateAuthority struct {
	To   auth.Rotation `json:"to,omitempty"`
	Next *auth.CA      `json:"next,omitempty"`
}

// SetGossipKeys changes the gossip keys, if the current ones are still Old. The first key encrypts,
// all keys decrypt.
type SetGossipKeys struct {
	Old  [][]byte `json:"old"`
	Keys [][]byte `json:"keys"`
}

// SetS3Root sets auth.State.S3Root, unless the cluster has one.
type SetS3Root struct {
	Root []byte `json:"root"`
}

// trustRecord is the part of auth.State in a snapshot that has no records of its own.
type trustRecord struct {
	Cluster    string    `json:"cluster"`
	CAs        []auth.CA `json:"cas"`
	GossipKeys [][]byte  `json:"gossip_keys"`

	Rotation auth.Rotation `json:"rotation,omitempty"`
	S3Root   []byte        `json:"s3_root,omitempty"`
}

func (e *encoder) trust(t auth.State) {
	if t.Cluster == "" {
		return
	}

	e.put(record{Trust: &trustRecord{t.Cluster, t.CAs, t.GossipKeys, t.Rotation, t.S3Root}})
	for _, id := range slices.Sorted(maps.Keys(t.Joins)) {
		j := t.Joins[id]
		e.put(record{Join: &j})
	}

	for _, id := range slices.Sorted(maps.Keys(t.Tokens)) {
		a := t.Tokens[id]
		e.put(record{Token: &a})
	}

	for _, serial := range slices.Sorted(maps.Keys(t.Certificates)) {
		c := t.Certificates[serial]
		e.put(record{Certificate: &c})
	}
}

// takeTrust reads a record about tokens, certificates and keys.
func (d *decoder) takeTrust(r record) error {
	t := &d.s.trust
	if (t.Cluster == "") != (r.Trust != nil) {
		return errTrust
	}
	switch {
	case r.Trust != nil:
		*t = auth.State{Cluster: r.Trust.Cluster, CAs: r.Trust.CAs, GossipKeys: r.Trust.GossipKeys, Rotation: r.Trust.Rotation, S3Root: r.Trust.S3Root}
		return CheckText("cluster id", t.Cluster, MaxIDBytes)
	case r.Join != nil:
		return takeNew(&t.Joins, r.Join.ID, *r.Join)
	case r.Token != nil:
		return takeNew(&t.Tokens, r.Token.ID, *r.Token)
	}
	return takeNew(&t.Certificates, r.Certificate.Serial, *r.Certificate)
}

var errTrust = fault.Errorf(fault.Corrupt, "the trust record is missing or a duplicate")

// takeNew adds an entry to a map, and creates the map if necessary.
func takeNew[V any](m *map[string]V, key string, v V) error {
	if _, there := (*m)[key]; there || key == "" {
		return fault.Errorf(fault.Corrupt, "entry %q of the cluster's tokens and certificates is empty or a duplicate", key)
	}
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = v
	return nil
}
