package kafka

import (
	"context"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/port/kafka/group"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/share"
)

// coordinator has the members of the consumer groups that this node coordinates. They are only in memory: after a
// change of the coordinator, members join again. It is safe for concurrent use.
type coordinator struct {
	server *Server
	memory *share.Pool

	mu     sync.Mutex
	groups map[string]*ownedGroup
}

// ownedGroup is a group that has or recently had members. Only its user and administrators may see or change it.
type ownedGroup struct {
	*group.Group
	user   string
	memory *share.Lease
}

// tickInterval is the precision of session timeouts.
const tickInterval = 250 * time.Millisecond

func newCoordinator(s *Server) *coordinator {
	return &coordinator{
		server: s,
		memory: share.NewPool(share.WithReserve(s.Memory / 2)),
		groups: map[string]*ownedGroup{},
	}
}

func (c *coordinator) run() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			c.tick(now)
		case <-c.server.ctx.Done():
			return
		}
	}
}

func (c *coordinator) tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.server.view()
	for id, g := range c.groups {
		if c.check(view, id) != code.None {
			g.Close(code.NotCoordinator)
		}
		g.Tick(now)
		c.account(id, g)
	}
}

// account updates a group's memory, and forgets it if it has no state.
func (c *coordinator) account(id string, g *ownedGroup) {
	if g.IsNew() {
		g.memory.Close()
		delete(c.groups, id)
		return
	}
	g.memory.Set(g.Bytes()) // with has reserved any growth
	c.groups[id] = g
}

// check rejects a group id that is invalid or belongs to another node.
func (c *coordinator) check(view *catalog.State, id string) code.Code {
	if id == "" || len(id) > topic.MaxGroupBytes || !utf8.ValidString(id) {
		return code.InvalidGroupID
	}
	if n := owner.OfConsumerGroup(view, id); n == nil || n.ID != c.server.Topics.Node {
		return code.NotCoordinator
	}
	return code.None
}

// with calls use for a group, which may be new and empty, and returns its code. growth is the most memory that use can
// add.
func (c *coordinator) with(
	ctx context.Context, view *catalog.State, id string, growth int, use func(*group.Group) code.Code,
) code.Code {
	if refusal := c.check(view, id); refusal != code.None {
		return refusal
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[id]
	if g == nil {
		user := share.CallerOf(ctx).User
		g = &ownedGroup{group.New(), user, c.memory.Open(user, nil)}
	}
	defer c.account(id, g)
	switch {
	case !topic.MayActFor(ctx, g.user):
		return code.GroupAuthorizationFailed
	case growth > 0 && !g.memory.Add(int64(growth)):
		return code.GroupMaxSizeReached
	}
	return use(g.Group)
}

// visible returns the ids of the groups in memory that the caller may see.
func (c *coordinator) visible(ctx context.Context) (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, g := range c.groups {
		if topic.MayActFor(ctx, g.user) {
			ids = append(ids, id)
		}
	}
	return ids
}
