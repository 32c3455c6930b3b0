package peer

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
)

// PingTimeout is the time limit of a ping.
const PingTimeout = 900 * time.Millisecond

// Silence is counted in rounds and not in time, so that a process that was frozen or starved blames no other node.
const (
	linkInterval = time.Second
	silentRounds = 4
)

// pingsPerRound bounds the work in a large cluster, where the nodes that answer and have no vote take turns.
const pingsPerRound = 16

// Links records which nodes this node can call, and which nodes call it. A firewall or a route can break one direction
// alone. Every node pings the others, and its ping of the leader also renews its lease of readiness; see
// docs/internals/cluster.md#readiness. Links is safe for concurrent use, and a nil *Links knows no nodes.
type Links struct {
	client  *Client
	isVoter func(node string) bool
	logger  *slog.Logger
	rounds  int

	mu     sync.Mutex
	byNode map[string]link
}

// link has the number of rounds since the last signs of another node. They begin at 0 in each of its epochs.
type link struct {
	epoch       catalog.Epoch
	sinceAnswer int
	sinceCall   int
}

// NewLinks returns the Links of the node that owns client. Start its Job.
func NewLinks(client *Client, isVoter func(node string) bool, logger *slog.Logger) *Links {
	return &Links{client: client, isVoter: isVoter, logger: logger, byNode: map[string]link{}}
}

// Job returns the job that pings the other nodes.
func (l *Links) Job() job.Job {
	return job.Job{Name: "links", Every: linkInterval, Run: l.round}
}

func (l *Links) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, PingTimeout)
	defer cancel()

	var pings contain.WaitGroup
	l.rounds++
	nodes := l.client.cfg.View().Topology.Nodes()
	turns := 1 + len(nodes)/pingsPerRound
	for i, n := range nodes {
		if n.ID == l.client.cfg.Node || n.LockedOut() {
			continue
		}
		missed := l.beginRound(n.ID)
		if missed == 0 && !l.isVoter(n.ID) && (i+l.rounds)%turns != 0 {
			continue
		}
		pings.Go(func() {
			_, err := l.client.Ping(ctx, n.ID, 0, false)
			l.notePing(n, err)
		})
	}
	pings.Wait()
	return nil
}

// beginRound counts another round since a node's last call, and returns the number of pings that it has missed.
func (l *Links) beginRound(node string) (missed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.current(node)
	now.sinceCall++
	l.byNode[node] = now
	return now.sinceAnswer
}

func (l *Links) notePing(n *topology.Node, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.current(n.ID)
	now := before
	now.sinceAnswer++
	if err == nil {
		now.sinceAnswer = 0
	}
	l.byNode[n.ID] = now

	if now.sinceAnswer == silentRounds && n.Unready != topology.Stopping {
		l.logger.Warn("this node cannot call another node", "node", n.Name, "address", n.Address, "error", err)
	}
	if err == nil && before.sinceAnswer >= silentRounds {
		l.logger.Info("this node can call another node again", "node", n.Name)
	}
}

func (l *Links) noteCall(node string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.current(node)
	now.sinceCall = 0
	l.byNode[node] = now
}

// Reaches reports whether a node has answered a recent ping, or is too new to tell.
func (l *Links) Reaches(node string) bool { return l.of(node).sinceAnswer < silentRounds }

// IsCalledBy reports whether a node has recently called this node, or is too new to tell.
func (l *Links) IsCalledBy(node string) bool { return l.of(node).sinceCall < silentRounds }

// IsOneWay reports whether a node that this node cannot call is calling it right now. The last calls of a node that has
// died do not count.
func (l *Links) IsOneWay(node string) bool { return !l.Reaches(node) && l.of(node).sinceCall <= 2 }

func (l *Links) of(node string) link {
	if l == nil {
		return link{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current(node)
}

// current requires l.mu.
func (l *Links) current(node string) link {
	epoch := l.client.cfg.View().Epochs.Of(node)
	if known := l.byNode[node]; known.epoch == epoch {
		return known
	}
	return link{epoch: epoch}
}
