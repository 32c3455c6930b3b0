package scan

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/exchange"
)

// readCount counts the blocks and rows that a query reads on this node. It is safe for concurrent use.
type readCount struct{ blocks, rows atomic.Int64 }

// add counts a task, which may be one of several parts of a block.
func (c *readCount) add(t task) {
	if t.from == 0 {
		c.blocks.Add(1)
	}
	c.rows.Add(t.count())
}

// Analyze runs the query, discards its rows, and reports the work done. The plan must not be running.
func (p *Plan) Analyze(ctx context.Context, o Opener, s exchange.Cluster) (*wire.Actual, error) {
	p.analyzed = &readCount{}
	actual := &wire.Actual{}
	started := time.Now()
	for part, err := range p.RunExchange(ctx, o, 0, s) {
		if err != nil {
			return nil, err
		}
		actual.Rows += int64(part.Count())
	}

	actual.Elapsed = time.Since(started)
	actual.BlocksRead = p.analyzed.blocks.Load()
	actual.RowsRead = p.analyzed.rows.Load()
	return actual, nil
}

// readsRows reports whether a task reads rows, and is not answered from zone maps or indexes.
func (p *Plan) readsRows(t task) bool {
	if t.r == nil || t.groups != nil {
		return false
	}
	_, answered := p.fromZones(t)
	return !answered
}
