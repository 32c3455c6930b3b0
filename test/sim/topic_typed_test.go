package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// In half of the seeds the topic is typed, and its table has a change feed (I31, I32). In half of those it has a
// primary key.

const eventFormat = `{"producer":%d,"part":%d,"slot":%d,"sequence":%d}`

// eventRow has the fields of eventFormat. The first three are the primary key.
type eventRow [4]int64

func rowOfEvent(partition int32, e event) eventRow {
	return eventRow{int64(e.producer), int64(partition), int64(e.sequence % 3), int64(e.sequence)}
}

// isRejected reports whether an event violates the table's constraint.
func (r eventRow) isRejected() bool { return r[3] == 5 }

var eventColumns = []*expr.Expr{expr.Col("producer"), expr.Col("part"), expr.Col("slot"), expr.Col("sequence")}

func (t *topicWork) isTyped() bool { return t.c.seed%2 == 1 }

func (t *topicWork) isKeyed() bool { return t.c.seed%4 == 3 }

func (t *topicWork) definition() wire.CreateTable {
	create := wire.CreateTable{
		Name:        topicName,
		IfNotExists: true,
		Options:     wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw, Partitions: topicPartitions}},
	}
	if !t.isTyped() {
		return create
	}
	for _, column := range eventColumns {
		create.Fields = append(create.Fields, schema.Field{Name: column.Name, Type: arrow.PrimitiveTypes.Int64})
	}
	create.Options.Topic.Format = "json"
	create.Options.Changes = "7 days"
	create.Options.Checks = []wire.Check{{
		Name:      "misfit",
		Condition: stream.Compare(eventColumns[3], expr.Ne, int64(5)),
	}}
	if t.isKeyed() {
		create.Options.PrimaryKey = []string{"producer", "part", "slot"}
	}
	return create
}

// followFeed advances the feed on random nodes, and audits the state.
func (t *topicWork) followFeed(rng *rand.Rand) {
	for ; t.isTyped() && !t.ended() && !t.c.check.failed(); pause(rng, 6*time.Second) {
		t.until(rng, func(ctx context.Context, l *process) error { return l.topics.Feeds.Advance(ctx, topicName) })
		if rng.IntN(3) == 0 {
			t.until(rng, t.auditTyped)
		}
	}
}

// closeTyped audits the state after the faults, with a feed that has caught up.
func (t *topicWork) closeTyped(rng *rand.Rand) {
	advance := func(ctx context.Context, l *process) error { return l.topics.Feeds.Advance(ctx, topicName) }
	if t.isTyped() && !(t.until(rng, advance) && t.until(rng, t.auditTyped)) && !t.c.check.failed() {
		t.c.check.fail("I31", "the typed topic cannot be audited: %v", *t.lastErr.Load())
	}
}

// auditTyped compares the table with its log, and the feed with the table, in one catalog state.
func (t *topicWork) auditTyped(ctx context.Context, l *process) error {
	return l.topics.Atomically(ctx, func(ctx context.Context, view *catalog.State) error {
		typed, err := topic.Resolve(ctx, view, topicName, topic.Produce)
		if err != nil {
			return err
		}
		want, rejects, err := t.rowsOfLog(ctx, l, typed.Table)
		if err != nil {
			return err
		}
		rows, err := countRows(ctx, l, stream.Query(typed.Source, nil, eventColumns...))
		if err != nil {
			return err
		}
		if got := typed.Rejects().Commit.TotalRows; !maps.Equal(rows, want) || got != rejects {
			t.c.check.fail("I31", "the table has %v and %d rejected records; its log has %v and %d",
				rows, got, want, rejects)
		}
		t.c.check.note("audits of typed topics")
		return t.auditFeed(ctx, l, view)
	})
}

func (t *topicWork) rowsOfLog(
	ctx context.Context, l *process, log *catalog.Snapshot,
) (rows map[eventRow]int, rejects int64, _ error) {
	last := map[[3]int64]eventRow{}
	rows = map[eventRow]int{}
	q := stream.Query(log, nil, expr.Col("value"))
	q.OrderBy = []expr.Order{{Expr: expr.Col("offset")}}
	for batch, err := range l.rows(ctx, q) {
		if err != nil {
			return nil, 0, err
		}
		for i := range int(batch.NumRows()) {
			var r eventRow
			fmt.Sscanf(string(batch.Column(0).GetOneForMarshal(i).([]byte)), eventFormat, &r[0], &r[1], &r[2], &r[3])
			if r.isRejected() {
				rejects++
				continue
			}
			if before, exists := last[[3]int64(r[:3])]; exists && t.isKeyed() {
				delete(rows, before)
			}
			last[[3]int64(r[:3])] = r
			rows[r]++
		}
	}
	return rows, rejects, nil
}

func (t *topicWork) auditFeed(ctx context.Context, l *process, view *catalog.State) error {
	f, err := catalog.FeedOf(view, topicName)
	if err != nil {
		return err
	}
	reached, err := f.Snapshot()
	if err != nil || f.IsBroken || f.Start != 0 {
		t.c.check.fail("I32", "the feed has lost versions: %v", err)
		return nil
	}
	isAdded := expr.New(
		expr.In, expr.Col(naming.ChangeTypeColumn), expr.Str(wire.ChangeInsert), expr.Str(wire.ChangePostimage),
	)
	var counts [3]map[eventRow]int
	for i, q := range []*expr.Query{
		stream.Query(reached, nil, eventColumns...), stream.Query(f.Table, isAdded, eventColumns...),
		stream.Query(f.Table, expr.New(expr.Not, isAdded), eventColumns...),
	} {
		counts[i], err = countRows(ctx, l, q)
		if err != nil {
			return err
		}
	}

	for row, n := range counts[2] {
		counts[0][row] += n
	}
	if !maps.Equal(counts[0], counts[1]) {
		t.c.check.fail("I32", "version %d with the feed's removed rows is %v; the feed has added %v",
			f.Reached, counts[0], counts[1])
	}
	return nil
}

func countRows(ctx context.Context, l *process, q *expr.Query) (map[eventRow]int, error) {
	rows, err := l.topics.Numbers(ctx, q)
	counts := map[eventRow]int{}
	for _, row := range rows {
		counts[eventRow(row)]++
	}
	return counts, err
}
