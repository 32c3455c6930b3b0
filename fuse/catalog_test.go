package fuse

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/test/kit"
)

type clock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func TestCatalogAge(t *testing.T) {
	l := shopLake()
	at := &clock{now: epoch}
	c := newCatalogCache(t.Context(), l, time.Second, at.Now)
	parts := func() int {
		tb, err := c.table(t.Context(), "log")
		if err != nil {
			t.Fatal(err)
		}
		return tb.root.entries.Len()
	}
	if got := parts(); got != 1 {
		t.Fatalf("%d parts; want 1", got)
	}
	l.add("log", 1)
	at.advance(time.Second - 1)
	if got := parts(); got != 1 {
		t.Errorf("%d parts within the second; want the 1 that is known", got)
	}
	at.advance(1)
	if got := parts(); got != 2 {
		t.Errorf("%d parts after a second; want 2", got)
	}
}

func TestLongOutageRevokesParts(t *testing.T) {
	l := shopLake()
	at := &clock{now: epoch}
	c := newCatalogCache(t.Context(), l, time.Second, at.Now)
	_, e, _ := kit.Must(c.table(t.Context(), "log")).root.entries.Min()
	l.setDown(fault.Errorf(fault.Unavailable, "down"))
	for _, step := range []struct {
		wait  time.Duration
		errno syscall.Errno
	}{{maxOutage - 1, 0}, {1, syscall.EIO}, {maxOutage, syscall.EIO}} {
		at.advance(step.wait)
		err := c.checkOpen(t.Context(), e.part)
		if errnoOf(err) != step.errno || errnoOf(c.cutOff()) != step.errno || c.latest().Table("log") == nil {
			t.Errorf("%+v: open: %v, read: %v, tables %v", step, err, c.cutOff(), c.latest().Dirs())
		}
	}
	l.setDown(nil)
	if err := c.checkOpen(t.Context(), e.part); err != nil {
		t.Errorf("after the outage: %v", err)
	}
}

func TestLease(t *testing.T) {
	l := shopLake()
	at := &clock{now: epoch}
	c := newCatalogCache(t.Context(), l, time.Second, at.Now)
	part := "/" + sePart
	folder := "/orders/country_part=_SE"
	find := func(path string) error {
		_, err := c.find(t.Context(), path)
		return err
	}
	if err := find(part); err != nil {
		t.Fatal(err)
	}
	l.remove("orders", "00000001-00000001")
	at.advance(time.Second)
	if tb, err := c.table(t.Context(), "orders"); err != nil || tb.root.entries.Len() != 1 {
		t.Fatalf("the removed partition is still listed: %v", err)
	}
	at.advance(lease.GracePeriod - time.Second)
	if err1, err2 := find(part), find(folder); err1 != nil || err2 != nil {
		t.Errorf("just within the lease: %v, %v", err1, err2)
	}
	at.advance(2 * time.Second)
	if err1, err2 := find(part), find(folder); err1 != syscall.ENOENT || err2 != syscall.ENOENT {
		t.Errorf("after the lease: %v, %v; want ENOENT", err1, err2)
	}
	l.add("log", 1)
	at.advance(time.Second)
	if err := find("/" + logPart); err != nil {
		t.Fatal(err)
	}
	if n := len(c.removed); n != 0 {
		t.Errorf("%d leases have run out and are kept; want 0", n)
	}
}

// TestRecreatedTable: a new table with the name of a dropped one is another
// table.
func TestRecreatedTable(t *testing.T) {
	l := shopLake()
	at := &clock{now: epoch}
	c := newCatalogCache(t.Context(), l, time.Second, at.Now)
	before, err := c.find(t.Context(), "/"+logPart)
	if err != nil {
		t.Fatal(err)
	}
	l.drop("log")
	l.create("log", nil, "at int64", "line string")
	l.add("log", 1)
	at.advance(time.Second)
	after, err := c.find(t.Context(), "/log/"+l.partName("log", 0))
	if err != nil {
		t.Fatal(err)
	}
	if before.part.key == after.part.key || before.part.name == after.part.name {
		t.Error("both tables' parts have one key or one name")
	}
}

// TestConcurrentRequestsAreShared: concurrent callers cause one request.
func TestConcurrentRequestsAreShared(t *testing.T) {
	l := &countingLake{fakeLake: shopLake(), entered: make(chan struct{}, 100), gate: make(chan struct{})}
	c := newCatalogCache(t.Context(), l, time.Hour, time.Now)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if _, err := c.list(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	<-l.entered
	close(l.gate)
	wg.Wait()
	if n := len(l.entered); n != 0 {
		t.Errorf("asked %d times more", n)
	}
}

type countingLake struct {
	*fakeLake
	entered, gate chan struct{}
}

func (l *countingLake) Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error) {
	l.entered <- struct{}{}
	<-l.gate
	return l.fakeLake.Watch(ctx, after)
}

func TestMalformedSnapshot(t *testing.T) {
	l := shopLake()
	l.tables["orders"].segments[0].Partition = nil
	c := newCatalogCache(t.Context(), l, time.Second, time.Now)
	if _, err := c.table(t.Context(), "orders"); err == nil || !strings.Contains(err.Error(), "partition values") {
		t.Errorf("a segment without partition values: %v", err)
	}
	if _, err := c.table(t.Context(), "log"); err != nil {
		t.Errorf("another table suffers: %v", err)
	}
}
