package topology

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/manifesttest"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

var (
	now       = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	twoCopies = tiering.Scheme{Data: 1, Parity: 1}
)

// threeNodes returns the nodes a, b and c with the disks da, db and dc, and the group 1 on da and db, at index 1.
func threeNodes() Topology {
	top := New()
	for _, name := range []string{"a", "b", "c"} {
		disks := []DiskFacts{{ID: "d" + name, Tier: "hot"}}
		top = kit.Must(top.RegisterNode(Node{ID: name, Name: name}, disks, 1, now))
	}
	return kit.Must(top.SetGroup(groupOn(0, "da", "db"), 1))
}

func groupOn(ifIndex uint64, disks ...string) GroupChange {
	return GroupChange{ID: 1, IfIndex: ifIndex, Tier: "hot", Scheme: twoCopies, Disks: disks}
}

// segmentOn returns the segment 7 as the only stripe of a commit.
func segmentOn(disks ...string) []NewStripe {
	return []NewStripe{{Stripe{ID: 7, Group: 1, Data: []Shard{{Segment: 7, Bytes: 100}}}, disks}}
}

func wantCopiesOn(t *testing.T, top Topology, want string) {
	t.Helper()
	kit.NoError(t, top.Check(func(base.SegmentID) bool { return true }))
	at, _ := top.Locate(7)
	var disks []string
	for _, shard := range at.DataCopies() {
		disks = append(disks, shard.Disk)
	}
	kit.WantEqual(t, "the copies", strings.Join(disks, " "), want)
}

func TestCommitNeedsTwoCopies(t *testing.T) {
	top := threeNodes()
	kit.NoError(t, top.AdmitStripes(segmentOn("da", "db")))
	for _, disks := range [][]string{{"da"}, {"da", "dc"}, {"db", "da"}} {
		if err := top.AdmitStripes(segmentOn(disks...)); !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("a stripe on %v: %v; want a refusal", disks, err)
		}
	}
}

func TestMovingSlotKeepsItsOldDisk(t *testing.T) {
	top := threeNodes().AddStripes(segmentOn("da", "db"))
	top = kit.Must(top.SetGroup(groupOn(1, "da", "dc"), 2))
	wantCopiesOn(t, top, "da db")
	if _, err := top.RemoveDisk("db"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("removing the old disk: %v; want a conflict", err)
	}

	top = top.PlaceShards([]ShardAt{{Stripe: 7, Slot: 1, Disk: "dc"}})
	wantCopiesOn(t, top, "da dc")
	verdict, _ := top.Verdict("db", SegmentFile(7), false /* recovering */)
	kit.WantEqual(t, "the verdict on the old copy", verdict, Trash)
}

func TestShardsOfALostNodeAreMissing(t *testing.T) {
	top := threeNodes().AddStripes(segmentOn("da", "db"))
	top = kit.Must(top.SetNodeState("b", NodeLost, StayedDown, now))
	wantCopiesOn(t, top, "da")
	kit.WantEqual(t, "the incomplete stripes", len(top.IncompleteIDs()), 1)
}

func TestStripeIsGarbageUntilAllFilesAreForgotten(t *testing.T) {
	top := threeNodes().AddStripes(segmentOn("da", "db")).Release([]base.SegmentID{7}, false /* replaced */)
	for slot := range 2 {
		kit.WantEqual(t, "the garbage", top.GarbageCount(), 1)
		top = top.ForgetShards([]GarbageShards{{Stripe: 7, Slots: slotBit(slot)}})
	}
	kit.WantEqual(t, "the garbage", top.GarbageCount(), 0)
	kit.WantEqual(t, "the file is known", top.HasFile(7), false)
}

// A slot that does not move comes from "", which must not count as a disk to go back to.
func TestNoSlotWithoutADisk(t *testing.T) {
	if top, err := threeNodes().SetGroup(groupOn(1, "", "db"), 2); err == nil {
		t.Errorf("accepted: the slots are %+v now", top.Groups()[0].Slots)
	}
}

// The comparison is by reads, because the trees remember their hashes.
func TestChangesLeaveTheirReceiver(t *testing.T) {
	top := threeNodes().AddStripes(segmentOn("da", "db"))
	describe := func() string {
		at, _ := top.Locate(7)
		groups := slices.Collect(top.GroupRecords)
		return string(kit.Must(json.Marshal([]any{top.Nodes(), top.Disks(), groups, at, top.Garbage()})))
	}
	before := describe()

	kit.Must(top.SetNodeState("a", NodeLost, "", now))
	kit.Must(top.SetMaintenance("a", time.Hour, now))
	kit.Must(top.ReplaceDisk("da", DiskFacts{ID: "new", Tier: "hot"}, "a", now))
	kit.Must(top.SetGroup(groupOn(1, "da", "dc"), 2))
	top.MissShards([]ShardAt{{Stripe: 7, Disk: "da"}})
	top.Release([]base.SegmentID{7}, false /* replaced */)
	top.RecoveredBy("c", now)
	kit.WantEqual(t, "the topology", describe(), before)
}

func TestPagesHaveAllFieldsOfAStripe(t *testing.T) {
	manifesttest.CheckCode(t, manifesttest.Filled[*stripeState](), codeStripe)
}
