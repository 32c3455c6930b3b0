// Package liveness decides which nodes are up, down or lost, from gossip and from the pings of the
// leading node.
//
// A [Detector] runs on the node that leads the catalog. Each second it gets a [Round] with the
// signs of life of all nodes, and returns a [Verdict] with commands for the catalog. For example, a
// node without any sign for 10 seconds gets a SetNodeState to down; after 15 minutes it is lost.
// The detector is a pure state machine without clock and I/O. Only the catalog's state counts for
// the rest of the system.
//
// In doubt, the state stays as it is:
//
//   - One sign of either kind is enough to stay up; to get up again, a node needs both for a while.
//   - If many nodes seem to fail at once, the network or the leader is a more likely cause. So only
//     a few nodes change in a window, and a majority always stays up.
//   - No node becomes lost if only one node would stay up.
//
// [DiskDetector] does the same for disks that stay down while their node is up.
package liveness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// Config has the timeouts and rate limit of the node failure detector. Zeros mean the defaults.
type Config struct {
	Silence   time.Duration // without any sign until a node is down; default 10 seconds
	Steady    time.Duration // with both signs until a node is up again; default 5 seconds
	LostAfter time.Duration // without any sign until a node that is down is lost; default 15 minutes

	// At most Share percent of all nodes, or one node, become down within Window, and as many
	// become lost. Defaults: 20 percent and one minute.
	Share  int
	Window time.Duration
}

func (c Config) withDefaults() Config {
	c.Silence = cmp.Or(c.Silence, 10*time.Second)
	c.Steady = cmp.Or(c.Steady, 5*time.Second)
	c.LostAfter = cmp.Or(c.LostAfter, 15*time.Minute)
	c.Share = cmp.Or(c.Share, 20)
	c.Window = cmp.Or(c.Window, time.Minute)
	return c
}

// Round has the leader's observations of all nodes at one moment. Rounds should be about a second apart. After a pause
// of more than half of Config.Silence the detector starts again, because the leader itself may have been suspended.
type Round struct {
	Now   time.Duration // monotonic time; a smaller value than before counts as no progress
	Self  string        // the leading node, which always counts as up
	Nodes []Sign        // all nodes of the catalog, including lost ones
}

// Sign is a node's catalog state and its gossip and ping results, in one round of failure detection.
type Sign struct {
	Node   string
	State  topology.NodeState // in the catalog
	Epoch  catalog.Epoch      // in the catalog; 0: none is open
	Gossip bool               // alive according to gossip
	Ping   bool               // answered the last ping of the leader

	Maintenance bool // the node is not declared lost; Config.LostAfter begins when the maintenance ends
}

// Verdict lists the node state changes that one failure detection round has decided.
type Verdict struct {
	Commands []catalog.SetNodeState // to propose; repeated later if they have no effect
	Held     []Held                 // changes that a limit prevents
}

// Held is a node's change to down or lost that the failure detector has postponed because of a safety limit.
type Held struct {
	Node   string
	State  topology.NodeState // that the node would get
	Reason string             // for display
}

// Detector is the failure detector for nodes. A new Raft leader creates a new Detector, and so waits for the full
// timeouts. It is not safe for concurrent use.
type Detector struct {
	cfg   Config
	last  time.Duration // time of the last round; -1 before the first
	nodes map[string]*record
	downs allowance
	lost  allowance
}

// New returns a node failure detector without any observations.
func New(cfg Config) *Detector { return &Detector{cfg: cfg.withDefaults(), last: -1} }

// record tracks how long a node has been silent or responsive since it last started, and any state change proposed for
// it.
type record struct {
	epoch  catalog.Epoch
	silent span // no sign of either kind
	absent span // silent, and not in maintenance
	steady span // signs of both kinds

	proposed   topology.NodeState // state in a command that the catalog does not show yet, or empty
	proposedAt time.Duration
}

// span is how long a condition has held.
type span struct {
	is   bool
	from time.Duration
}

func (s *span) note(is bool, now time.Duration) {
	if is != s.is {
		*s = span{is: is, from: now}
	}
}

func (s span) lasts(now, atLeast time.Duration) bool { return s.is && now-s.from >= atLeast }

// Round processes one round of liveness observations and returns the resulting node state changes.
func (j *Detector) Round(r Round) Verdict {
	now := j.advance(r.Now)
	nodes := withSelf(r)
	j.observe(now, nodes)
	c := j.newEvaluation(now, nodes)
	var v Verdict
	for _, s := range c.suspects {
		c.evaluate(s, &v)
	}
	return v
}

// withSelf returns all nodes' gossip and ping results, with the Raft leader itself marked as alive. The previous leader
// may have marked it as down, and no other node corrects that.
func withSelf(r Round) []Sign {
	nodes := slices.Clone(r.Nodes)
	for i := range nodes {
		if nodes[i].Node == r.Self {
			nodes[i].Gossip = true
			nodes[i].Ping = true
		}
	}
	return nodes
}

func (j *Detector) advance(now time.Duration) time.Duration {
	if j.last < 0 || now-j.last > j.cfg.Silence/2 {
		j.nodes = map[string]*record{}
	}
	j.last = max(now, j.last)
	return j.last
}

// observe records each node's gossip and ping results. A node that has restarted begins without a history.
func (j *Detector) observe(now time.Duration, nodes []Sign) {
	before := j.nodes
	j.nodes = make(map[string]*record, len(nodes))
	for _, s := range nodes {
		rec := before[s.Node]
		if rec == nil || rec.epoch != s.Epoch {
			rec = &record{epoch: s.Epoch}
		}
		rec.silent.note(!s.Gossip && !s.Ping, now)
		rec.absent.note(rec.silent.is && !s.Maintenance, now)
		rec.steady.note(s.Gossip && s.Ping, now)
		j.nodes[s.Node] = rec
	}
}

// suspect is a node that the failure detector evaluates, with its current observations and their history.
type suspect struct {
	Sign
	*record
}

// evaluation is the working state of one failure detection round.
type evaluation struct {
	*Detector
	now      time.Duration
	all, up  int       // number of nodes; one that is just coming up does not count as up
	suspects []suspect // the longest silent first
}

func (j *Detector) newEvaluation(now time.Duration, nodes []Sign) *evaluation {
	h := &evaluation{Detector: j, now: now, all: len(nodes)}
	for _, s := range nodes {
		rec := j.nodes[s.Node]
		was := s.State
		s.State = j.effective(now, was, rec)
		if s.State == topology.NodeUp && was == topology.NodeUp {
			h.up++
		}
		h.suspects = append(h.suspects, suspect{s, rec})
	}
	slices.SortFunc(h.suspects, func(a, b suspect) int {
		return cmp.Or(cmp.Compare(a.silent.from, b.silent.from), cmp.Compare(a.Node, b.Node))
	})
	return h
}

// effective returns the state proposed for a node if the catalog does not show it yet, or else its catalog state. A
// proposal that has no effect within Config.Silence counts as failed.
func (j *Detector) effective(now time.Duration, state topology.NodeState, rec *record) topology.NodeState {
	if state == rec.proposed || state == topology.NodeLost || now-rec.proposedAt >= j.cfg.Silence {
		rec.proposed = ""
	}
	return cmp.Or(rec.proposed, state)
}

func (h *evaluation) evaluate(s suspect, v *Verdict) {
	switch {
	case s.State == topology.NodeUp && s.silent.lasts(h.now, h.cfg.Silence):
		if h.allow(s, topology.NodeDown, h.up-1, &h.downs, v) {
			h.up--
			h.command(
				s,
				topology.NodeDown,
				fmt.Sprintf("no sign in gossip and no answer to the leader for %v", h.silence(s)),
				v,
			)
		}
	case s.State == topology.NodeDown && s.steady.lasts(h.now, h.cfg.Steady):
		h.command(s, topology.NodeUp, "", v)
	case s.State == topology.NodeDown && s.absent.lasts(h.now, h.cfg.LostAfter):
		if h.allow(s, topology.NodeLost, h.up, &h.lost, v) {
			h.command(s, topology.NodeLost, fmt.Sprintf("it has been silent for %v", h.silence(s)), v)
		}
	}
}

func (h *evaluation) silence(s suspect) time.Duration {
	return (h.now - s.silent.from).Truncate(time.Second)
}

// allow reports whether the safety limits permit marking one more node as down or lost; left is how many would stay up.
// If not, it records the reason.
func (h *evaluation) allow(s suspect, state topology.NodeState, left int, a *allowance, v *Verdict) bool {
	limit := max(1, h.all*h.cfg.Share/100)
	reason := ""
	switch {
	case state == topology.NodeLost && left < 2:
		reason = "only one node would be left, and rows would have a single copy: an operator must evict this node"
	case left < minUp(h.all):
		reason = fmt.Sprintf(
			"only %d of %d nodes would be up, less than a majority: the leader or its network may be the cause",
			left, h.all)
	case a.spent(h.now-h.cfg.Window) >= limit:
		reason = fmt.Sprintf(
			"%d of %d nodes already became %s within %v: simultaneous failures usually have a common cause",
			limit, h.all, state, h.cfg.Window)
	default:
		a.spend(h.now)
		return true
	}
	v.Held = append(v.Held, Held{Node: s.Node, State: state, Reason: reason})
	return false
}

func (h *evaluation) command(s suspect, state topology.NodeState, reason string, v *Verdict) {
	s.proposed = state
	s.proposedAt = h.now
	v.Commands = append(v.Commands, catalog.SetNodeState{Node: s.Node, Epoch: s.Epoch, State: state, Reason: reason})
}

// minUp returns how many nodes must stay up: a majority. Of two nodes one may go down, because
// otherwise neither ever could.
func minUp(all int) int {
	if all == 2 {
		return 1
	}
	return all/2 + 1
}

// allowance counts recent node state changes, to limit their rate.
type allowance struct{ at []time.Duration }

// spent returns the number of state changes since a time, and forgets older changes.
func (a *allowance) spent(since time.Duration) int {
	a.at = slices.DeleteFunc(a.at, func(at time.Duration) bool { return at <= since })
	return len(a.at)
}

func (a *allowance) spend(now time.Duration) { a.at = append(a.at, now) }
