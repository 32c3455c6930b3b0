package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&CreateJoin{}, &RevokeJoin{}, &AdmitNode{}) }

// CreateJoin stores a join token.
type CreateJoin auth.JoinSecret

func (*CreateJoin) kind() changeKind { return changeKind{"create_join", onFollower} }

func (c *CreateJoin) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster token create", Object: c.ID}
}

func (c *CreateJoin) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithJoin(s.time, auth.JoinSecret(*c)) })
}

// RevokeJoin revokes a join token.
type RevokeJoin struct {
	ID string `json:"id"`
}

func (*RevokeJoin) kind() changeKind { return changeKind{"revoke_join", onFollower | onFullDisk} }

func (c *RevokeJoin) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster token revoke", Object: c.ID}
}

func (c *RevokeJoin) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithoutJoin(c.ID) })
}

// AdmitNode atomically uses a join token and registers the new node. The node's certificate was signed before
// (auth.State.Admit) and is returned to the node afterwards.
type AdmitNode struct {
	Join string       `json:"join"` // id of the token
	Use  auth.Use     `json:"use"`
	Node RegisterNode `json:"node"` // without disks, which the node registers when it starts
}

func (*AdmitNode) kind() changeKind { return changeKind{"admit_node", onFollower} }

func (c *AdmitNode) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "node join", Object: c.Node.Name, Detail: "join token " + c.Join}
}

func (c *AdmitNode) apply(s *State) (Result, error) {
	return s.changeTrust(func(auth.State) (auth.State, error) { return c.admit(s) })
}

// admit registers a joining node and records the use of its join token. A retry by the same node with the same key
// succeeds without a change. Another node with the same UUID is rejected.
func (c *AdmitNode) admit(s *State) (auth.State, error) {
	if c.Use.Node != c.Node.Node || len(c.Node.Disks) > 0 {
		return s.trust, fault.Errorf(fault.InvalidArgument,
			"the join token is for node %q without disks, but the new node is %q with %d disks",
			c.Use.Node, c.Node.Node, len(c.Node.Disks))
	}

	next, err := s.trust.WithUse(s.time, c.Join, c.Use)
	if err != nil {
		return s.trust, err
	}

	_, exists := s.Topology.Node(c.Node.Node)
	isRetry := len(next.Joins[c.Join].Used) == len(s.trust.Joins[c.Join].Used)
	switch {
	case !exists && isRetry:
		return s.trust, fault.Errorf(fault.Unauthenticated, "node %s was removed from the cluster", c.Node.Node).
			WithHint("to add the machine again, start it in an empty directory with a new join token")
	case !exists:
		_, err := c.Node.apply(s)
		return next, err
	case isRetry:
		return next, nil
	}

	return s.trust, fault.Errorf(fault.Conflict, "node %s already exists", c.Node.Node).
		WithHint("start it with its old directory, or join with an empty directory as a new node")
}
