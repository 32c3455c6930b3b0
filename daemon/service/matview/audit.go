package matview

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/scan"
)

// analyzeAndAudit is analyze for a refresh, whose scans bypass the port that audits queries. It records the same reads
// as a full refresh: analyze plans a query for the source and for each joined table, and later scans read no other
// columns.
func (r *refresh) analyzeAndAudit(v *wire.Materialized, in *inputs) (*definition, error) {
	planned := map[*scan.Plan]*expr.Query{}
	r.onPlan = func(p *scan.Plan, q *expr.Query) {
		if readsRows := q.Limit == nil || *q.Limit > 0; readsRows {
			planned[p] = q
		}
	}
	d, err := r.analyze(v, in)
	r.onPlan = nil
	if err != nil {
		return d, err
	}

	owner := r.AsOwner(r.ctx, r.view.Rules)
	for p, q := range planned {
		if err := r.RecordRead(owner, r.catalog, p.Snapshot(), q, p); err != nil {
			return nil, err
		}
	}
	return d, nil
}
