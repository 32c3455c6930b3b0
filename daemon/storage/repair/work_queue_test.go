package repair

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
)

// TestQueuePriority expects the most urgent shard of the newest state first, no shard
// twice, and an end.
func TestQueuePriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 4, 1)
		g := r.Group(copies3, three...)
		var stripes []topology.Location
		for range 4 {
			stripes = append(stripes, r.Stripe(g, []byte("abc")))
			miss(r, stripes[len(stripes)-1], "n1d1")
		}
		late := r.Stripe(g, []byte("abc"))
		b := bench(r, "n1")
		b.View = r.State
		l := b.newWorkQueue(r.State())
		want := func(id catalog.SegmentID) { t.Helper(); wantNext(t, l, id) }
		want(stripes[0].ID)
		miss(r, stripes[3], "n2d1")
		miss(r, late, "n1d1")
		time.Sleep(refreshInterval)
		want(stripes[3].ID)
		want(stripes[1].ID)
		want(stripes[2].ID)
		want(late.ID)
		miss(r, r.Stripe(g, []byte("abc")), "n1d1")
		for range 2 {
			if i, _, ok := l.next(); ok {
				t.Errorf("got %v; want the end", i.at)
			}
			time.Sleep(refreshInterval)
		}
	})
}

func wantNext(t *testing.T, l *workQueue, id catalog.SegmentID) {
	t.Helper()
	if i, _, ok := l.next(); !ok || i.at.ID != id {
		t.Errorf("got %v, %v; want %v", i.at, ok, id)
	}
}

// TestQueueRetry expects that a shard without a source is tried again in the same pass,
// after a delay.
func TestQueueRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		g := r.Group(copies3, three...)
		var stripes []topology.Location
		for range 3 {
			stripes = append(stripes, r.Stripe(g, []byte("abc")))
			miss(r, stripes[len(stripes)-1], "n1d1")
		}
		miss(r, stripes[1], "n2d1")
		b := bench(r, "n1")
		b.View = r.State
		l := b.newWorkQueue(r.State())
		urgent := stripeShard{stripes[1], slotOf(stripes[1], "n1d1")}
		wantNext(t, l, urgent.at.ID)
		l.retry(urgent)
		wantNext(t, l, stripes[0].ID)
		time.Sleep(retryAfter)
		wantNext(t, l, urgent.at.ID)
		l.retry(urgent)
		wantNext(t, l, stripes[2].ID)
		time.Sleep(retryAfter) // not enough the second time
		if i, _, ok := l.next(); ok {
			t.Errorf("got %v so soon; want the end", i.at)
		}
	})
}
