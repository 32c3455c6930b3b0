package topic

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
)

// groupCommit is one commit of an appender. Nothing in the appender advances before it has succeeded.
type groupCommit struct {
	w        *appender
	topic    *Topic
	floor    int64
	batches  []*Append
	ends     []int64 // by partition, after batches
	expected map[producerPartition]expected
}

type producerPartition struct {
	producer  int64
	partition int32
}

// begin starts a group commit at the newest catalog state.
func (w *appender) begin() (*groupCommit, error) {
	t, err := w.newest(w.ctx, w.table)
	if err == nil && w.ends == nil {
		t, err = w.adoptRecovered(w.ctx, t)
	}
	if err != nil {
		return nil, err
	}

	g := &groupCommit{w: w, topic: t, floor: t.Floor(), expected: map[producerPartition]expected{}}
	for p := range t.Partitions {
		g.ends = append(g.ends, t.End(p))
	}
	if !slices.Equal(g.ends, w.ends) || len(w.producers) > maxProducers { // another leader may have committed
		w.ends = slices.Clone(g.ends)
		w.producers = map[int64]*producer{}
	}
	return g, cmp.Or(w.CheckLeads(t), w.CheckSpace())
}

// newest returns a topic after a linearizable read.
func (s *Service) newest(ctx context.Context, id catalog.TableID) (*Topic, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	table, err := view.TableByID(id)
	if err != nil {
		return nil, err
	}
	return of(view, table)
}

// adoptRecovered moves the ends of a topic past the rows that a recovery from disks has found, so that no offset is
// assigned again.
func (s *Service) adoptRecovered(ctx context.Context, t *Topic) (*Topic, error) {
	if t.view.Recovery().Number == 0 {
		return t, nil
	}
	rows, err := s.Numbers(access.Trusted(ctx), byPartition(t.Table, nil, expr.New(expr.Max, offsetColumn)))
	if err != nil {
		return nil, err
	}
	var moves []catalog.MovePosition
	for _, row := range rows {
		if p := int32(row[0]); row[1] >= t.End(p) {
			moves = append(moves, t.move(endPrefix, p, row[1]+1))
		}
	}
	if err := s.Move(ctx, moves...); err != nil {
		return nil, err
	}
	return s.newest(ctx, t.Table.ID)
}

// fill assigns offsets to batches, and answers retries and invalid batches. rest begins with the retry of a batch in
// this commit.
func (g *groupCommit) fill(all []*Append) (rest []*Append) {
	for i, a := range all {
		isRetry, err := g.checkSequence(a)
		if _, isPending := g.expected[producerPartition{a.batch.ProducerID, a.partition}]; isRetry && isPending {
			return all[i:]
		}
		if isRetry {
			a.offset, err = g.w.offsetOfRetry(g.w.ctx, g.topic, a.partition, a.batch)
		}
		if isRetry && err == nil {
			err = g.w.Engine.Catalog.ConfirmDuplicate(g.w.ctx)
		}
		if isRetry || err != nil {
			a.Finish(err)
			continue
		}
		a.offset = max(g.ends[a.partition], g.floor)
		g.ends[a.partition] = a.offset + int64(a.batch.Count)
		g.batches = append(g.batches, a)
	}
	return nil
}

// checkSequence compares a batch with its producer's previous batches, and expects its successor if it is new.
func (g *groupCommit) checkSequence(a *Append) (isRetry bool, err error) {
	b := a.batch
	if b.ProducerID < 0 {
		return false, nil
	}
	p := g.w.producers[b.ProducerID]
	if p == nil {
		p, err = g.w.loadProducer(g.w.ctx, g.topic, b.ProducerID)
		if err != nil {
			return false, err
		}
		g.w.producers[b.ProducerID] = p
	}

	key := producerPartition{b.ProducerID, a.partition}
	e := cmp.Or(g.expected[key], p.expects(a.partition))
	isRetry, err = e.isRetry(b)
	if isRetry || err != nil {
		return isRetry, err
	}
	if !e.isExact { // if the commit fails, the next batch must not overtake this batch
		p.partitions[a.partition] = expected{
			epoch:    b.ProducerEpoch,
			sequence: b.BaseSequence,
			isKnown:  e.isKnown,
			isExact:  true,
		}
	}
	g.expected[key] = expected{
		epoch:    b.ProducerEpoch,
		sequence: addSequence(b.BaseSequence, b.Count),
		isKnown:  true,
		isExact:  true,
	}
	return false, nil
}

// commit commits and answers the batches.
func (g *groupCommit) commit() {
	if len(g.batches) == 0 {
		return
	}
	var moves []catalog.MovePosition
	for p, end := range g.ends {
		if end == g.w.ends[p] {
			continue
		}
		moves = append(moves, g.topic.move(endPrefix, int32(p), end))
		if g.w.ends[p] < g.floor {
			moves = append(moves, g.topic.skipToFloor(int32(p)))
		}
	}
	r, err := g.write(rowsOf(g.topic.Table.Schema.Arrow(), g.batches), moves)
	if err == nil {
		g.w.ends = g.ends
		for key, e := range g.expected {
			g.w.producers[key.producer].partitions[key.partition] = e
		}
		g.w.publish(r, g.batches)
	}
	pipeline.FinishAll(g.batches, err)
}

// callers returns the producers, for the audit log.
func (g *groupCommit) callers() []audit.Caller {
	return audit.Distinct(g.batches, func(a *Append) []audit.Caller { return a.by })
}
