package admin

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/retry"
)

// rotation replaces the gossip key and the certificate authority.
type rotation struct {
	catalog *replica.Catalog
	peers   *peer.Client // nil without a cluster
}

func (s *rotation) register(h action.Handlers) {
	action.Handle(h, wire.ActionRekey, s.rekey)
	action.Handle(h, wire.ActionRotate, s.rotateAuthority)
}

// rekeyStep limits how long each step of a key or CA rotation waits for all nodes.
const rekeyStep = 30 * time.Second

// rekey changes the gossip key in three steps, so that all nodes can decrypt each other's
// messages at any time: all learn the new key, all encrypt with it, all forget the old
// one. After a failure both keys are valid, and the next call cleans up. All nodes must
// be up, because a node that returns with the old key at a new address could not be
// reached.
func (s *rotation) rekey(ctx context.Context, _ wire.None) (wire.None, error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return wire.None{}, err
	}

	if err := s.checkAllUp(); err != nil {
		return wire.None{}, err
	}

	fresh, err := auth.NewGossipKey(rand.Reader)
	if err != nil {
		return wire.None{}, err
	}

	sealing := t.GossipKeys[0]
	keys := t.GossipKeys
	for _, next := range [][][]byte{{sealing, fresh}, {fresh, sealing}, {fresh}} {
		cmd := catalog.Command{Change: &catalog.SetGossipKeys{Old: keys, Keys: next}}
		r, err := s.catalog.Change(ctx, cmd)
		if err == nil {
			err = s.untilApplied(ctx, r.Index)
		}
		if err != nil {
			return wire.None{}, err
		}
		keys = next
	}

	return wire.None{}, nil
}

// rotateAuthority replaces the certificate authority (CA) and the keys of all nodes. The first call creates the new CA,
// which then issues client certificates. A call with Finish completes the rotation. An interrupted rotation resumes,
// because the catalog records the current step.
func (s *rotation) rotateAuthority(ctx context.Context, req wire.RotateAuthority) (out wire.Rotation, err error) {
	t, err := trustState(ctx, s.catalog)
	if err != nil {
		return out, err
	}

	switch {
	case req.Finish && t.Rotation == auth.RotateNot:
		return out, fault.Errorf(fault.Conflict, "no rotation of the certificate authority is in progress").
			WithHint("tarn cluster rotate-authority")
	case req.Finish:
		return wire.Rotation{Exposed: exposedSecrets(s.catalog.View())}, s.finishRotation(ctx, t, req.Force)
	case t.Rotation == auth.RotateNot:
		t, err = s.beginRotation(ctx, t)
	}

	if err != nil {
		return out, err
	}

	for _, c := range t.OutdatedClients(s.catalog.Now()) {
		out.Outdated = append(out.Outdated, c.Name)
	}
	return out, nil
}

// beginRotation creates the new certificate authority.
func (s *rotation) beginRotation(ctx context.Context, t auth.State) (auth.State, error) {
	next, err := t.NewAuthority(s.catalog.Now())
	if err != nil {
		return t, err
	}
	if _, err := s.rotate(ctx, auth.RotateClients, &next); err != nil {
		return t, err
	}
	return trustState(ctx, s.catalog)
}

// rotate commits one CA rotation step, and returns its catalog log index.
func (s *rotation) rotate(ctx context.Context, to auth.Rotation, next *auth.CA) (uint64, error) {
	cmd := catalog.Command{Change: &catalog.RotateAuthority{To: to, Next: next}}
	r, err := s.catalog.Change(ctx, cmd)
	return r.Index, err
}

// finishRotation gives all nodes new certificates, changes the gossip key, and then removes the old
// authority and the other old secrets. All nodes must be up, because a node that returns with an old certificate would
// be refused.
func (s *rotation) finishRotation(ctx context.Context, t auth.State, force bool) error {
	if old := t.OutdatedClients(s.catalog.Now()); len(old) > 0 && !force {
		return outdatedClients(old)
	}

	if err := s.checkAllUp(); err != nil {
		return err
	}

	if t.Rotation == auth.RotateClients {
		if err := s.untilKeys(ctx, s.catalog.View().Index()); err != nil {
			return err
		}
		if _, err := s.rotate(ctx, auth.RotateNodes, nil); err != nil {
			return err
		}
	}

	if err := s.untilKeys(ctx, s.catalog.View().Index()); err != nil {
		return err
	}

	if _, err := s.rekey(ctx, wire.None{}); err != nil {
		return err
	}

	_, err := s.rotate(ctx, auth.RotateNot, nil)
	return err
}

// exposedSecrets lists the secrets on a node's machine that a rotation cannot replace.
func exposedSecrets(view *catalog.State) (all []wire.ExposedSecret) {
	for o := range view.Objects() {
		all = append(all, o.Secrets...)
	}
	return all
}

func outdatedClients(old []auth.Certificate) error {
	names := make([]string, 0, len(old))
	for _, c := range old {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return fault.Errorf(fault.Conflict,
		"these clients would be refused, because their certificates were issued by the old authority: %s",
		strings.Join(names, ", ")).
		WithHint("tarn cluster cert create %s --role ROLE --out FILE; to refuse them: "+
			"tarn cluster rotate-authority --finish --force", names[0])
}

// checkAllUp returns an error if any node is neither up nor lost.
func (s *rotation) checkAllUp() error {
	for _, node := range s.catalog.View().Topology.Nodes() {
		if node.State != topology.NodeUp && node.State != topology.NodeLost {
			return fault.Errorf(fault.Unavailable, "node %s is %s and would not receive the new key",
				node.Name, node.State).
				WithHint("start the node, or evict it: tarn node evict %s", node.Name)
		}
	}
	return nil
}

// untilKeys waits until all nodes use the CAs and certificates that the catalog has at a Raft log index; see peer.Pong.
func (s *rotation) untilKeys(ctx context.Context, index uint64) error {
	return s.untilNodes(ctx, func(p peer.Pong) bool { return p.Keys >= index },
		"has not adopted the new certificate authority; the old authority is still trusted")
}

// untilApplied waits until all nodes, except lost ones, have applied the catalog up to a
// log index.
func (s *rotation) untilApplied(ctx context.Context, index uint64) error {
	return s.untilNodes(ctx, func(p peer.Pong) bool { return p.Index >= index },
		"has not received the new key; the old key is still valid")
}

// untilNodes waits until the ping response of every node that is not lost, also this one, satisfies wanted. otherwise
// is the error text for a node that times out.
func (s *rotation) untilNodes(ctx context.Context, wanted func(peer.Pong) bool, otherwise string) error {
	ctx, cancel := context.WithTimeout(ctx, rekeyStep)
	defer cancel()
	for _, node := range s.catalog.View().Topology.Nodes() {
		if node.State != topology.NodeLost && !awaitPong(ctx, s.peers, node.ID, wanted) {
			return fault.Errorf(fault.Unavailable, "node %s %s", node.Name, otherwise).
				WithHint("tarn node list, then try again")
		}
	}
	return nil
}

// awaitPong pings a node until its response satisfies wanted. It returns false if ctx ends first.
func awaitPong(ctx context.Context, peers *peer.Client, node string, wanted func(peer.Pong) bool) bool {
	for {
		if pong, err := peers.Ping(ctx, node, 0, false); err == nil && wanted(pong) {
			return true
		}
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return false
		}
	}
}
