package group

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// world is a group with consumers that follow the protocol.
type world struct {
	*Group
	t       *testing.T
	now     time.Time
	ids     int
	waiting int // unanswered requests
}

type consumer struct {
	id         string
	instance   *string
	generation int32
	members    []kmsg.JoinGroupResponseMember // if it leads
	assignment string
	next       func(*world, *consumer) // nil: it waits for a response, or was fenced
}

const session = 10 * time.Second

func (w *world) join(c *consumer) {
	w.ids++
	w.waiting++
	req := &kmsg.JoinGroupRequest{
		Version:                8,
		MemberID:               c.id,
		InstanceID:             c.instance,
		SessionTimeoutMillis:   int32(session.Milliseconds()),
		RebalanceTimeoutMillis: 30_000,
		ProtocolType:           "consumer",
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
	w.Join(w.now, req, Client{}, fmt.Sprint("member", w.ids), func(res *kmsg.JoinGroupResponse) {
		w.waiting--
		c.id = res.MemberID
		c.generation = res.Generation
		c.members = res.Members
		c.assignment = ""
		c.proceed(res.ErrorCode, (*world).sync)
	})
}

func (w *world) sync(c *consumer) {
	w.waiting++
	req := &kmsg.SyncGroupRequest{MemberID: c.id, InstanceID: c.instance, Generation: c.generation}
	for i, m := range c.members {
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{
			MemberID:         m.MemberID,
			MemberAssignment: fmt.Append(nil, i, " of ", len(c.members)),
		})
	}
	w.Sync(w.now, req, func(res *kmsg.SyncGroupResponse) {
		w.waiting--
		c.assignment = string(res.MemberAssignment)
		c.proceed(res.ErrorCode, (*world).beat)
	})
}

func (w *world) beat(c *consumer) {
	c.proceed(
		w.Heartbeat(w.now, &kmsg.HeartbeatRequest{MemberID: c.id, InstanceID: c.instance, Generation: c.generation}),
		(*world).beat,
	)
}

func (c *consumer) proceed(result code.Code, next func(*world, *consumer)) {
	c.next = (*world).join
	switch result {
	case code.None:
		c.next = next
	case code.UnknownMemberID:
		c.id = ""
	case code.FencedInstanceID:
		c.next = nil
	}
}

func (w *world) step(c *consumer) {
	if next := c.next; next != nil {
		c.next = nil
		next(w, c)
	}
}

// run runs all consumers for a time.
func (w *world) run(all []*consumer, d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(time.Second) {
		w.Tick(w.now)
		for _, c := range all {
			w.step(c)
		}
	}
}

func (w *world) wantAssigned(all []*consumer) {
	w.t.Helper()
	got := map[string]bool{}
	for _, c := range all {
		got[c.assignment] = true
	}
	for i := range all {
		if !got[fmt.Sprint(i, " of ", len(all))] || w.waiting != 0 || w.State() != Stable {
			w.t.Fatalf("%d consumers have the assignments %v; %d requests wait in the state %s",
				len(all), got, w.waiting, w.State())
		}
	}
}

// TestGroupsBecomeStable crashes, restarts and delays consumers at random. Afterwards each consumer must have its own
// assignment.
func TestGroupsBecomeStable(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := &world{Group: New(), t: t}
		all := make([]*consumer, 1+rng.IntN(5))
		for i := range all {
			all[i] = &consumer{
				next:     (*world).join,
				instance: []*string{nil, new(fmt.Sprint("instance", i))}[rng.IntN(2)],
			}
		}
		for range rng.IntN(200) {
			switch i := rng.IntN(len(all)); rng.IntN(20) {
			case 0:
				w.Leave(w.now, all[i].id, all[i].instance)
				fallthrough
			case 1:
				all[i] = &consumer{next: (*world).join, instance: all[i].instance}
			case 2, 3:
				w.now = w.now.Add(time.Duration(rng.IntN(8)) * time.Second)
				w.Tick(w.now)
			default:
				w.step(all[i])
			}
		}
		w.run(all, 2*time.Minute)
		w.wantAssigned(all)
	}
}

func TestStaticMemberRestartsWithoutRebalance(t *testing.T) {
	w := &world{Group: New(), t: t}
	all := []*consumer{{next: (*world).join, instance: new("a")}, {next: (*world).join}}
	w.run(all, time.Minute)
	old := all[0]
	generation := w.generation
	all[0] = &consumer{next: (*world).join, instance: old.instance}
	w.run(all, time.Minute)
	w.wantAssigned(all)
	commit := &kmsg.OffsetCommitRequest{MemberID: old.id, InstanceID: old.instance, Generation: generation}
	if c := w.CheckCommit(w.now, commit); w.generation != generation || c != code.FencedInstanceID {
		t.Errorf("generation %d follows %d, and the old process gets code %d", w.generation, generation, c)
	}
}
