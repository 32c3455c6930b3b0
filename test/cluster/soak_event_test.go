package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/sliding"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// soakEvent is a fault with its end, or an operator's procedure.
type soakEvent struct {
	name string
	run  func(*soak)
}

var soakEvents = []soakEvent{
	{"kill a node", func(s *soak) { s.killNodes(1) }},
	{"kill two nodes", func(s *soak) { s.killNodes(2) }},
	{"kill a majority", func(s *soak) { s.killNodes(3) }},
	{"freeze a node", func(s *soak) { s.freezeNode(s.Nodes[s.rng.IntN(agedlake.Nodes)]) }},
	{"freeze the leader", func(s *soak) { s.freezeNode(s.leader()) }},
	{"silence a node", func(s *soak) { s.silence(s.victims(1)[0]) }},
	{"silence the leader", func(s *soak) { s.silence(s.leader()) }},
	{"fill a disk", (*soak).fillDisk},
	{"damage shards", (*soak).damageShards},
	{"rotate keys and restore", (*soak).rotateAndRestore},
	{"purge", (*soak).purge},
}

// victims returns random nodes other than the steady one.
func (s *soak) victims(count int) []*testproc.Node {
	nodes := s.without(s.steady)
	s.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:count]
}

// endure waits for the duration of a fault, which may be too short for the cluster to notice.
func (s *soak) endure() { time.Sleep(time.Duration(1+s.rng.IntN(20)) * time.Second) }

func (s *soak) killNodes(count int) {
	nodes := s.victims(count)
	s.checkPeaks(nodes)
	for _, n := range nodes {
		s.bank.kill(n)
	}
	s.endure()
	testproc.Restart(nodes...)
}

func (s *soak) freezeNode(n *testproc.Node) {
	thaw := s.bank.freeze(n)
	s.endure()
	thaw()
}

// silence drops the calls to a node, which can still call out, for longer than its connections wait.
func (s *soak) silence(n *testproc.Node) {
	if s.loopback == nil {
		s.t.Log("no packets are dropped, because that needs root")
		return
	}
	defer s.loopback.Block(n.IP)()
	time.Sleep(20 * time.Second)
	s.endure()
}

func (s *soak) fillDisk() {
	disk := s.lake.Disk(s.rng.IntN(agedlake.Nodes), "hot")
	testdisk.Fill(s.t, disk, 100)
	s.endure()
	testdisk.Fill(s.t, disk, agedlake.UsedPercent)
}

// damageShards stops a node, flips a bit in some of its shards, and has the disk scrubbed before the next fault.
func (s *soak) damageShards() {
	const damaged = 5
	n := s.victims(1)[0]
	n.Stop()
	disk := testshard.Mount(s.t, s.lake.Disk(s.index(n), "hot"))
	names := testshard.Segments(s.t, disk)
	for i := range min(damaged, len(names)) {
		name := names[i*len(names)/min(damaged, len(names))]
		testshard.Flip(s.t, disk, name, len(testshard.Read(disk, name))/2)
	}
	n.Restart()

	admin := s.dial()
	defer admin.Close()
	began := time.Now()
	s.sh(`eventually tarn disk scrub "$1"`, disk.ID())
	s.until("the scrub", func(ctx context.Context) bool {
		list, err := rpc.Call(ctx, admin, wire.ActionDisks, wire.None{})
		return err == nil && slices.ContainsFunc(list.Disks, func(d wire.Disk) bool {
			return d.ID == disk.ID() && d.Scrub != nil && d.Scrub.Last.After(began) && d.Scrub.Damaged == 0
		})
	})
}

func (s *soak) rotateAndRestore() {
	s.sh(`eventually tarn key rotate
		eventually tarn backup create shelf
		eventually tarn backup restore shelf --table refunds --as restored`)
	rows := strings.Fields(s.Query("SELECT id, p FROM restored"))
	if _, err := sliding.StateOf(rows); err != nil {
		s.t.Errorf("the restored table: %v", err)
	}
	s.Query("DROP TABLE restored")
}

func (s *soak) purge() {
	name := fmt.Sprintf("user%d@example.com", s.rng.Uint64())
	s.sh(`tarn query "INSERT INTO people VALUES ('$1')"
		eventually tarn backup create shelf
		echo "$1" > erase.txt
		tarn table purge people --column name --values erase.txt --yes
		returns 0 "SELECT count(*) FROM people WHERE name = '$1'"`, name)
}
