package rpc

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
)

// What a part endures without getting a row.
const (
	partPatience  = time.Minute // so that it outlasts a restart
	maxPartBreaks = 4           // of connections
)

var partRetries = retry.Policy{Delay: 50 * time.Millisecond, MaxDelay: 2 * time.Second, Jitter: true}

// PartReader reads a part of a split scan. After a failure it resumes at the next row, on any node. It is not safe for
// concurrent use.
type PartReader struct {
	c    *Client
	ctx  context.Context
	part wire.ScanPart // without the ranges that have been read

	schema *arrow.Schema
	result *Result // the rest of the first range; nil: it must be requested
	node   string  // the address of the last attempt; "": it has reached no node
	rows   int64   // that the caller has of the first range

	failures partFailures
	recycles bool
}

// partFailures describes the failed attempts since the last row.
type partFailures struct {
	count    int
	since    time.Time
	breaks   int      // of a connection, during an attempt
	brokenAt []string // the distinct addresses of these
}

// ReadPart starts to read a part. It fails with fault.VersionNotFound if the version has expired, or if rows of the
// part were purged. The caller must cancel ctx.
func (c *Client) ReadPart(ctx context.Context, part wire.ScanPart) (*PartReader, error) {
	if len(part.Ranges) == 0 || !part.Query.IsPart {
		return nil, fault.Errorf(fault.InvalidArgument, "this is not a part of a scan").
			WithHint("pass a part that Split has returned")
	}
	r := &PartReader{c: c, ctx: ctx, part: part}
	if err := r.open(); err != nil {
		return nil, err
	}
	r.schema = r.result.Schema()
	return r, nil
}

// Schema returns the schema of the batches.
func (r *PartReader) Schema() *arrow.Schema { return r.schema }

// Version returns the table version that the part belongs to.
func (r *PartReader) Version() int64 { return r.part.Query.At.Version }

// Recycle is like Result.Recycle.
func (r *PartReader) Recycle() { r.recycles = true }

// Batches is like Result.Batches, but it can be ranged over only once.
func (r *PartReader) Batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for len(r.part.Ranges) > 0 {
			err := r.readRange(yield)
			if errors.Is(err, errEnough) {
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
			r.part.Ranges = r.part.Ranges[1:]
			r.rows = 0
			r.failures = partFailures{}
		}
	}
}

// readRange yields the rest of the first range.
func (r *PartReader) readRange(yield func(arrow.RecordBatch, error) bool) error {
	for {
		if err := r.open(); err != nil {
			return err
		}
		err := r.drain(yield)
		if err == nil || errors.Is(err, errEnough) {
			return err
		}
		if err := r.awaitRetry(err); err != nil {
			return err
		}
	}
}

func (r *PartReader) drain(yield func(arrow.RecordBatch, error) bool) error {
	result := r.result
	result.recycles = r.recycles
	r.result = nil
	for batch, err := range result.Batches() {
		if err != nil {
			return err
		}
		r.rows += batch.NumRows()
		r.failures = partFailures{}
		if !yield(batch, nil) {
			return errEnough
		}
	}
	return nil
}

// open requests the rest of the first range, unless that has been done.
func (r *PartReader) open() error {
	for r.result == nil {
		err := r.request()
		if err == nil {
			return nil
		}
		if err := r.awaitRetry(err); err != nil {
			return err
		}
	}
	return nil
}

// request makes one attempt of open.
func (r *PartReader) request() error {
	r.node = ""
	c, err := r.nextClient()
	if err != nil {
		return err
	}
	if err := c.dialer.connect(r.ctx, c.conn); err != nil {
		return err
	}
	r.node = c.dialer.address()

	next := r.part.Ranges[0]
	request := &Result{c: c, ctx: r.ctx, query: r.part.Query, write: new(write), isSentOnce: true}
	request.query.Segments = append([]string{}, next.Segments...) // nil would read the whole table
	request.query.Blocks = next.Blocks
	request.query.Offset = r.rows
	request.suspect.Store(r.failures.breaks > 0)
	r.result, err = c.start(r.ctx, request)
	return err
}

// nextClient chooses the node for an attempt. As in Client.again, a read that may have crashed two nodes is not sent to
// a third. It returns to these two, because the network may have failed instead.
func (r *PartReader) nextClient() (*Client, error) {
	if suspects := r.failures.brokenAt; len(suspects) > 1 {
		return r.c.sibling(r.ctx, suspects[r.failures.count%len(suspects)])
	}
	return r.c.clientNear(r.ctx, r.part.Ranges[0].Node), nil
}

// awaitRetry waits until the next attempt after a failure, or returns the error with which the part ends.
func (r *PartReader) awaitRetry(err error) error {
	isTransient := gone(r.ctx, err) || fault.IsCode(err, fault.Unavailable)
	if !isTransient || r.ctx.Err() != nil || r.c.IsClosed() {
		return err
	}
	r.c.siblings.avoid(r.part.Ranges[0].Node)
	if unable(err) {
		r.c.dialer.skip(r.node)
	}

	f := &r.failures
	if f.count == 0 {
		f.since = time.Now()
	}
	f.count++
	if r.node != "" && lost(err) {
		f.breaks++
		if !slices.Contains(f.brokenAt, r.node) {
			f.brokenAt = append(f.brokenAt, r.node)
		}
	}

	isHopeless := f.breaks > maxPartBreaks || time.Since(f.since) > partPatience
	if isHopeless || retry.Sleep(r.ctx, partRetries.Backoff(f.count)) != nil {
		return ended(r.ctx, err)
	}
	return nil
}
