package topic

import (
	"context"
	"fmt"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/typed"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// The records of a typed topic and their rows are one commit. Only a topic that has just been given its format, or
// whose table was replaced, has records that were not applied yet. Then a backfill applies them, and producers write
// only the log until it has nearly caught up. They also write only the log while the backfill may not run.

// converter serializes this node's commits to a typed table.
type converter struct {
	longlock.Mutex
	typed.Writer
}

// lockConverter returns the converter of a typed table. The caller must unlock it.
func (s *Service) lockConverter(table catalog.TableID) *converter {
	s.mu.Lock()
	c, ok := s.converters.Get(table)
	if !ok {
		c = &converter{Writer: typed.Writer{Lake: s.Lake, Table: table, CheckType: s.CheckType}}
		s.converters.Put(table, c, 1)
	}
	s.mu.Unlock()
	c.Lock()
	return c
}

// maxConverters limits the cached decoders.
const maxConverters = 1000

// applied returns the offset of a partition's first record that has become neither a row nor a rejected record.
func (t *Topic) applied(p int32) int64 {
	n, _ := strconv.ParseInt(t.moveApplied(p, 0).From, 10, 64) // 0 if it is absent
	return max(n, t.Start(p))
}

func (t *Topic) moveApplied(p int32, to int64) catalog.MovePosition {
	name := tablekind.AppliedPrefix + strconv.Itoa(int(p))
	return catalog.MovePosition{
		Table: t.Source.ID,
		Name:  name,
		From:  t.view.TableStore.Position(t.Source.ID, name).Value,
		To:    strconv.FormatInt(to, 10),
	}
}

// IsTyped reports whether the topic's records become rows of Source.
func (t *Topic) IsTyped() bool { return t.Feed == nil && t.Source != t.Table }

// Unapplied returns the number of offsets in a partition that wait for the backfill of a typed topic.
func (t *Topic) Unapplied(p int32) int64 {
	if !t.IsTyped() {
		return 0
	}
	return t.Lag(p, t.applied(p))
}

func (t *Topic) allUnapplied() (n int64) {
	for p := range t.Partitions {
		n += t.Unapplied(p)
	}
	return n
}

func (t *Topic) allApplied() (n int64) {
	for p := range t.Partitions {
		n += t.applied(p)
	}
	return n
}

func (t *Topic) backfillJob() attempts.JobID {
	return attempts.JobID{Kind: attempts.JobBackfill, Table: t.Source.ID}
}

// maxCatchUp is the number of unapplied records up to which a producer's commit waits for them.
const maxCatchUp = 50_000

// write commits the records of a group commit, and for a typed topic also their rows. ends are the moves of the
// partitions' ends.
func (g *groupCommit) write(records arrow.RecordBatch, ends []catalog.MovePosition) (r catalog.Result, err error) {
	appendLog := func(ctx context.Context) (err error) {
		r, err = g.appendRecords(ctx, records, ends)
		return err
	}
	converts := g.topic.IsTyped() && g.w.Engine.Attempts.MayRun(g.topic.backfillJob())
	if !converts || g.topic.allUnapplied() > maxCatchUp {
		err = appendLog(g.w.ctx)
		return r, err
	}

	c := g.w.lockConverter(g.topic.Source.ID)
	defer c.Unlock()
	ctx := access.Trusted(audit.WithCallers(g.w.ctx, g.callers()))
	for isBehind := g.topic.allUnapplied() > 0; isBehind; {
		isBehind, err = g.w.backfill(ctx, c)
		if err != nil {
			return r, err
		}
	}
	err = c.Atomically(ctx, func(ctx context.Context, view *catalog.State, table *catalog.Snapshot) error {
		return g.writeTyped(ctx, c, view, table, records, appendLog)
	})
	return r, err
}

// appendRecords commits records to the topic's log, together with the moves of its ends. The error is fault.Conflict if
// an end has moved. Only the transaction in ctx counts, not its cancellation.
func (g *groupCommit) appendRecords(
	ctx context.Context, records arrow.RecordBatch, ends []catalog.MovePosition,
) (catalog.Result, error) {
	committer := g.w.Engine.Committer()
	ctx = audit.WithCallers(committer.Detach(ctx), g.callers())
	write := committer.Begin()
	defer write.End()

	log := g.topic.Table
	s, err := write.WriteBatch(ctx, log, records, tiering.ForData)
	if err != nil {
		return catalog.Result{}, err
	}
	return write.Commit(ctx, log.ID, func(context.Context) (*commit.Draft, error) {
		d := committer.NewDraft(log, "")
		d.Positions = ends
		d.Add(s)
		return d, nil
	})
}

func (g *groupCommit) writeTyped(
	ctx context.Context,
	c *converter,
	view *catalog.State,
	table *catalog.Snapshot,
	records arrow.RecordBatch,
	appendLog func(context.Context) error,
) error {
	t, err := of(view, table)
	if err != nil {
		return err
	}
	var moves []catalog.MovePosition
	for p, end := range g.ends {
		if end == g.w.ends[p] {
			continue
		}
		if t.Table.ID != g.topic.Table.ID || t.applied(int32(p)) != g.w.ends[p] {
			return conflict.Final(errOtherLeader)
		}
		moves = append(moves, t.moveApplied(int32(p), end))
	}

	if _, err := c.Apply(ctx, table, records); err != nil {
		return err
	}
	if err := appendLog(ctx); err != nil {
		return conflict.Final(err)
	}
	return g.w.Move(ctx, moves...)
}

// BackfillJob returns the job that fills typed tables from their logs.
func (s *Service) BackfillJob() job.Job {
	follower := &stream.Follower{
		Lake:    s.Lake,
		Follows: func(t *catalog.Snapshot) bool { return t.Kind == wire.KindTypedTopic },
		Due:     s.backfillDue,
	}
	return follower.Job("topic-backfill")
}

func (s *Service) backfillDue(view *catalog.State, table *catalog.Snapshot) []stream.Task {
	t, err := of(view, table)
	if err != nil || t.allUnapplied() == 0 || !s.Owns(view, t.Table.ID) {
		return nil
	}
	step := func(ctx context.Context) error {
		c := s.lockConverter(table.ID)
		defer c.Unlock()
		_, err := s.backfill(access.Trusted(ctx), c)
		return err
	}
	return []stream.Task{{
		Name:     fmt.Sprintf("topic %q", t.Name),
		Run:      step,
		Job:      t.backfillJob(),
		Progress: t.allApplied(),
	}}
}

// backfill applies the next unapplied records of one partition, and reports whether there were any.
func (s *Service) backfill(ctx context.Context, c *converter) (found bool, _ error) {
	if err := s.CheckSpace(); err != nil {
		return false, err
	}
	err := c.Atomically(ctx, func(ctx context.Context, view *catalog.State, table *catalog.Snapshot) error {
		t, err := of(view, table)
		if err != nil {
			return err
		}
		p := int32(0)
		for p < t.Partitions && t.Unapplied(p) == 0 {
			p++
		}
		found = p < t.Partitions
		if !found {
			return nil
		}

		records, next, err := s.readRecords(ctx, t.Table, p, t.applied(p), t.End(p))
		if err == nil && records != nil {
			_, err = c.Apply(ctx, table, records)
		}
		if err != nil {
			return err
		}
		return s.Move(ctx, t.moveApplied(p, next))
	})
	return found, err
}

// Limits for the records that are applied at once.
const (
	maxRecords     = 50_000
	maxRecordBytes = 8 << 20 // unless the first record is larger
)

// readRecords returns the first records of a log or of rejected records between two offsets of a partition, in order,
// and the offset after them. The batch is nil if there are none.
func (s *Service) readRecords(
	ctx context.Context, t *catalog.Snapshot, p int32, first, end int64,
) (_ arrow.RecordBatch, next int64, _ error) {
	next, err := s.windowEnd(ctx, t, p, first, end)
	if err != nil {
		return nil, 0, err
	}
	q := stream.Query(t, between(p, first, next), recordColumns...)
	q.OrderBy = []expr.Order{{Expr: offsetColumn}}
	var fields *arrow.Schema
	var parts [][]arrow.Array
	for batch, err := range s.Rows(ctx, q) {
		if err != nil {
			return nil, 0, err
		}
		batch.Retain()
		fields = batch.Schema()
		parts = append(parts, batch.Columns())
	}
	if parts == nil {
		return nil, next, nil
	}
	columns, err := schema.ConcatenateColumns(parts)
	if err != nil {
		return nil, 0, err
	}
	return array.NewRecordBatch(fields, columns, int64(columns[0].Len())), next, nil
}

var recordColumns = []*expr.Expr{partitionColumn, offsetColumn, timestampColumn, keyColumn, valueColumn, headersColumn}

// windowEnd returns the offset up to which the records from first on are within the limits. It measures them, because
// their compressed size says little about their memory.
func (s *Service) windowEnd(ctx context.Context, t *catalog.Snapshot, p int32, first, end int64) (int64, error) {
	rows, err := s.Numbers(ctx, stream.Query(t, between(p, first, end), expr.New(expr.Min, offsetColumn)))
	if err != nil || rows[0][0] == stream.None {
		return end, err
	}
	first = rows[0][0]
	sizes := make([]int, min(end-first, maxRecords))
	for batch, err := range s.Rows(
		ctx, stream.Query(t, between(p, first, first+int64(len(sizes))), recordColumns[1:]...),
	) {
		if err != nil {
			return 0, err
		}
		stored := newStoredRows(batch)
		for row, offset := range stored.offset.Int64Values() {
			sizes[offset-first] += stored.sizeAt(row)
		}
	}

	n := 1
	for bytes := sizes[0]; n < len(sizes) && bytes+sizes[n] <= maxRecordBytes; n++ {
		bytes += sizes[n]
	}
	return first + int64(n), nil
}

// InferColumns returns columns for the records of a raw topic in a format, from the newest records of its partitions.
func (s *Service) InferColumns(ctx context.Context, t *Topic, o wire.TableOptions) ([]schema.Field, error) {
	const sampleRecords, samplePartitions = 1000, 16
	sample := func(yield func(arrow.RecordBatch, error) bool) {
		sampled := 0
		for p := int32(0); p < t.Partitions && sampled < samplePartitions; p++ {
			records, _, err := s.readRecords(ctx, t.Table, p, max(t.Start(p), t.End(p)-sampleRecords), t.End(p))
			if records == nil && err == nil {
				continue
			}
			sampled++
			if !yield(records, err) {
				return
			}
		}
	}
	return (&typed.Writer{Lake: s.Lake}).InferColumns(&catalog.Snapshot{Name: t.Name, Options: o}, sample)
}
