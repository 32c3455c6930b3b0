package replica

import (
	"cmp"
	"slices"
)

// Candidate describes a node's zone and health, for choosing the Raft voters.
type Candidate struct {
	Node     string
	Zone     string // failure domain; empty: the node alone
	Up       bool   // has been up for a while
	CaughtUp bool   // its replica is close to the leader's
	Gone     bool   // lost or removed: its vote moves to another node if possible
	Left     bool   // removed by an operator: the number of voters may shrink
}

// Change is one Raft membership change. Its kind names the Catalog method that makes it.
type Change struct {
	Kind ChangeKind
	Node string
}

// ChangeKind is the kind of a Raft membership change: add, promote, demote or remove.
type ChangeKind string

// The kinds of Raft membership changes, made by AddNode, Promote, Demote and Remove of Catalog.
const (
	AddServer     ChangeKind = "add"
	PromoteServer ChangeKind = "promote"
	DemoteServer  ChangeKind = "demote"
	RemoveServer  ChangeKind = "remove"
)

// Voters plans the Raft membership changes for the given nodes. Make them one at a time, each when the one before is
// committed, and call Voters again after each. Voters is a pure function.
//
//   - Every node has a replica. With 1 or 2 nodes there is one voter, with 3 or 4 three, otherwise five.
//   - The number of voters is odd, because an even number tolerates no more failures than one less.
//   - Voters are spread over zones.
//   - A node gets a vote when it is up and has caught up, and keeps it until another node can have
//     it. So failures alone never reduce the number of voters; an operator must remove nodes for
//     that.
func Voters(servers []Server, nodes []Candidate) []Change {
	p := newMembershipPlan(servers, nodes)
	changes := slices.Concat(p.additions(), p.replacements(), p.growth(), p.shrinkChanges())
	return slices.Concat(changes, p.removals())
}

// votersFor returns the target number of Raft voters for a cluster size: 1, 3 or 5.
func votersFor(nodes int) int {
	switch {
	case nodes >= 5:
		return 5
	case nodes >= 3:
		return 3
	}
	return 1
}

// membershipPlan is the Raft membership after the changes planned so far.
type membershipPlan struct {
	nodes  map[string]Candidate
	order  []string        // all ids, sorted, so that the plan is deterministic
	voters map[string]bool // maps a server's id to whether it votes
	target int
}

func newMembershipPlan(servers []Server, nodes []Candidate) *membershipPlan {
	p := &membershipPlan{nodes: map[string]Candidate{}, voters: map[string]bool{}}
	remaining := 0 // nodes that no operator has removed
	for _, n := range nodes {
		p.nodes[n.Node] = n
		p.order = append(p.order, n.Node)
		if !n.Left {
			remaining++
		}
	}

	p.target = votersFor(remaining)
	for _, s := range servers {
		p.voters[s.Node] = s.Voter
		if _, known := p.nodes[s.Node]; !known {
			p.nodes[s.Node] = Candidate{Node: s.Node, Gone: true, Left: true}
			p.order = append(p.order, s.Node)
		}
	}

	slices.Sort(p.order)
	return p
}

// pick returns the nodes that satisfy ok, in id order. ok is told whether the node is a Raft member and a voter in the
// plan so far.
func (p *membershipPlan) pick(ok func(c Candidate, server, voter bool) bool) []Candidate {
	var picked []Candidate
	for _, id := range p.order {
		voter, server := p.voters[id]
		if ok(p.nodes[id], server, voter) {
			picked = append(picked, p.nodes[id])
		}
	}
	return picked
}

func (p *membershipPlan) change(kind ChangeKind, c Candidate) Change {
	switch kind {
	case RemoveServer:
		delete(p.voters, c.Node)
	default:
		p.voters[c.Node] = kind == PromoteServer
	}
	return Change{kind, c.Node}
}

// additions plans a catalog replica for each node that lacks one.
func (p *membershipPlan) additions() (changes []Change) {
	lacksReplica := func(c Candidate, server, _ bool) bool { return !server && !c.Gone && c.Up }
	for _, c := range p.pick(lacksReplica) {
		changes = append(changes, p.change(AddServer, c))
	}
	return changes
}

func (p *membershipPlan) current() []Candidate {
	return p.pick(func(_ Candidate, _, voter bool) bool { return voter })
}

// bestCandidate returns the next replica to promote to Raft voter: an up-to-date replica in the zone with the fewest of
// the voters in besides.
func (p *membershipPlan) bestCandidate(besides []Candidate) (best Candidate, ok bool) {
	eligible := p.pick(func(c Candidate, server, voter bool) bool {
		isHealthy := !c.Gone && c.Up && c.CaughtUp
		return server && !voter && isHealthy
	})
	if len(eligible) == 0 {
		return best, false
	}
	best = slices.MinFunc(eligible, func(a, b Candidate) int {
		return cmp.Compare(inZone(besides, a), inZone(besides, b))
	})
	return best, true
}

// inZone counts the nodes of a list that are in c's zone (failure domain), without c itself.
func inZone(those []Candidate, c Candidate) (n int) {
	for _, other := range those {
		if other.Node != c.Node && c.Zone != "" && other.Zone == c.Zone {
			n++
		}
	}
	return n
}

// replacements plans to move the Raft votes of lost or removed nodes to other nodes, one for one. The new voter is
// promoted first. If no node can take a vote, it stays, unless there are more voters than the target.
func (p *membershipPlan) replacements() (changes []Change) {
	for _, old := range p.current() {
		if !old.Gone {
			continue
		}
		if successor, ok := p.bestCandidate(p.stayingVoters()); ok && len(p.current()) <= p.target {
			changes = append(changes, p.change(PromoteServer, successor), p.change(DemoteServer, old))
		} else if len(p.current()) > p.target {
			changes = append(changes, p.change(DemoteServer, old))
		}
	}
	return changes
}

// stayingVoters returns the Raft voters whose nodes are neither lost nor removed.
func (p *membershipPlan) stayingVoters() []Candidate {
	return slices.DeleteFunc(p.current(), func(c Candidate) bool { return c.Gone })
}

// growth plans promotions to Raft voter, two at a time, so that the voter count stays odd.
func (p *membershipPlan) growth() (changes []Change) {
	for len(p.current()) < p.target {
		want := 2
		if len(p.current())%2 == 0 {
			want = 1
		}
		var pair []Change
		for range want {
			if c, ok := p.bestCandidate(p.current()); ok {
				pair = append(pair, p.change(PromoteServer, c))
			}
		}
		if len(pair) < want {
			p.undo(pair)
			return changes
		}
		changes = append(changes, pair...)
	}

	return changes
}

// undo reverts planned promotions to Raft voter.
func (p *membershipPlan) undo(promotions []Change) {
	for _, c := range promotions {
		p.voters[c.Node] = false
	}
}

// shrinkChanges plans to demote surplus Raft voters, first those that are down or in the fullest zones. It also demotes
// one of an even number of voters if no other node could make it odd, because that voter only adds a possible failure.
// Then it balances zones.
func (p *membershipPlan) shrinkChanges() (changes []Change) {
	isTooMany := func(n int) bool {
		isEven := n > 0 && n%2 == 0
		return n > p.target || (isEven && !p.mayGrow())
	}
	for n := len(p.current()); isTooMany(n); n-- {
		changes = append(changes, p.change(DemoteServer, p.leastNeeded()))
	}
	return append(changes, p.balanceZones()...)
}

// mayGrow reports whether any node that is neither lost nor removed could still become a Raft voter.
func (p *membershipPlan) mayGrow() bool {
	return len(p.pick(func(c Candidate, _, voter bool) bool { return !voter && !c.Gone })) > 0
}

// leastNeeded returns the Raft voter that should lose its vote first.
func (p *membershipPlan) leastNeeded() Candidate {
	voters := p.current()
	return slices.MaxFunc(voters, func(a, b Candidate) int {
		return cmp.Or(
			compareBool(a.Gone, b.Gone),
			compareBool(!a.Up, !b.Up),
			cmp.Compare(inZone(voters, a), inZone(voters, b)),
			cmp.Compare(a.Node, b.Node),
		)
	})
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// balanceZones plans to move one Raft vote out of a zone that has two more voters than another.
func (p *membershipPlan) balanceZones() []Change {
	voters := p.current()
	if len(voters)%2 == 0 || len(voters) < 3 {
		return nil
	}

	crowded := slices.MaxFunc(voters, func(a, b Candidate) int {
		return cmp.Compare(inZone(voters, a), inZone(voters, b))
	})
	rest := slices.DeleteFunc(slices.Clone(voters), func(c Candidate) bool { return c.Node == crowded.Node })
	successor, ok := p.bestCandidate(rest)
	if !ok || inZone(rest, successor) >= inZone(rest, crowded) {
		return nil
	}
	return []Change{p.change(PromoteServer, successor), p.change(DemoteServer, crowded)}
}

// removals plans to remove lost or removed nodes from the Raft configuration, once they are no longer voters.
func (p *membershipPlan) removals() (changes []Change) {
	isRemovable := func(c Candidate, server, voter bool) bool { return server && !voter && c.Gone }
	for _, c := range p.pick(isRemovable) {
		changes = append(changes, p.change(RemoveServer, c))
	}
	return changes
}
