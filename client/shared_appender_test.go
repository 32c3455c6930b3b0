package client_test

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/tarntest"
	"github.com/tarnlake/tarn/test/kit"
)

// rejections records the calls of OnReject.
type rejections struct {
	rows []item
	errs []error
}

func newShared(t *testing.T, c *client.Client, interval time.Duration) (*client.SharedAppender[item], *rejections) {
	r := new(rejections)
	options := client.SharedOptions[item]{Interval: interval, OnReject: func(row item, err error) {
		r.rows = append(r.rows, row)
		r.errs = append(r.errs, err)
	}}
	return kit.Must(client.NewSharedAppender(t.Context(), c, "items", options)), r
}

func TestSharedAppenderRejectsOnlyBadRows(t *testing.T) {
	c := tarntest.Start(t).Client
	run(t, c, createItems+"; INSERT INTO items (id, n) VALUES (3, 3)")
	a, rejected := newShared(t, c, time.Hour)

	for _, row := range []item{{1, 1}, {2, -2}, {3, 30}, {4, 4}, {1, 10}, {5, 5}} {
		kit.NoError(t, a.Append(row))
	}
	kit.NoError(t, a.Flush())
	kit.NoError(t, a.Append(item{6, 6}))
	kit.NoError(t, a.Close())

	want(t, c, "1:1 3:3 4:4 5:5 6:6", listItems)
	if !slices.Equal(rejected.rows, []item{{2, -2}, {3, 30}, {1, 10}}) {
		t.Fatalf("rejected %v with %v", rejected.rows, rejected.errs)
	}
	wantError(t, errors.Join(rejected.errs...), client.ErrCheckViolation, client.ErrKeyExists)
	wantError(t, a.Append(item{7, 7}), client.ErrInvalidArgument)
}

func TestSharedAppenderStopsWithoutItsTable(t *testing.T) {
	c := tarntest.Start(t).Client
	run(t, c, createItems)
	a, rejected := newShared(t, c, time.Hour)
	kit.NoError(t, a.Append(item{1, 1}))
	run(t, c, "DROP TABLE items")

	for _, err := range []error{a.Flush(), a.Append(item{2, 2}), a.Close()} {
		wantError(t, err, client.ErrTableNotFound)
	}
	if !slices.Equal(rejected.rows, []item{{1, 1}}) {
		t.Errorf("rejected %v", rejected.rows)
	}
}

func TestSharedAppenderFlushesByTimeAndSize(t *testing.T) {
	c := tarntest.Start(t).Client
	run(t, c, createItems)
	count := func() int { return kit.Must(client.SelectOne[int](t.Context(), c, "SELECT count(*) FROM items")) }

	timed, _ := newShared(t, c, time.Millisecond)
	kit.NoError(t, timed.Append(item{ID: -1}))
	kit.Await(t, "the flush", func() bool { return count() == 1 })
	kit.NoError(t, timed.Close())

	const writers, each = 8, 20_000
	sized, rejected := newShared(t, c, time.Hour)
	var group sync.WaitGroup
	for w := range int64(writers) {
		group.Go(func() {
			for i := range int64(each) {
				kit.NoError(t, sized.Append(item{ID: w*each + i}))
			}
		})
	}
	group.Wait()
	kit.WantEqual(t, "the rows of full batches", count(), 1+2<<16)
	kit.NoError(t, sized.Close())
	kit.WantEqual(t, "all rows", count(), 1+writers*each)
	kit.WantEqual(t, "rejected rows", len(rejected.rows), 0)
}
