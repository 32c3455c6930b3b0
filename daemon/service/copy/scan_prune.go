package copy

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// filterOf returns the predicate of a query's expr.Files.Filter. It is nil without one, and if the engine lacks it.
func filterOf(ctx context.Context, q *expr.Query, columns *schema.Schema) *index.Pred {
	zone, err := schema.LoadZone(q.TimeZone)
	if err != nil {
		return nil
	}
	names := eval.Resolver{Ctx: ctx, Schema: columns}
	where, err := names.Resolve(q.Files.Filter)
	if err != nil || where == nil {
		return nil
	}

	binder := eval.Binder{Ctx: ctx, Zone: zone, Column: func(name string) (*eval.ColNode, error) {
		slot := columns.Index(name)
		return &eval.ColNode{T: columns.Fields[slot].Type, Slot: slot, Field: columns.Fields[slot].ID}, nil
	}}
	condition, err := binder.Condition(where)
	if err != nil {
		return nil
	}
	return eval.BoundedPredOf(condition)
}

// folderColumns returns the columns that the folders of the batch's first object supply, because the object lacks them.
func (b *batch) folderColumns(opts scanOptions, all *schema.Schema) (names []string) {
	parts := source.PathParts(opts.roots(b.location), b.urls[0])
	if len(parts) == 0 {
		return nil
	}
	opts.Source.Types = nil
	src, err := source.Open(b.ctx, b.urls[0], b.reading(opts.Source))
	if err != nil {
		return nil
	}
	defer src.Close()
	for _, part := range parts {
		if all.Index(part.Name) >= 0 && src.Schema().Index(part.Name) < 0 {
			names = append(names, part.Name)
		}
	}
	return names
}

// folderValues divides the folders of an object into those of p.folderColumns, and the others. The former replace an
// object's own columns, because a filter skips objects by them, unopened.
func (p *Scan) folderValues(at location, url string) (constants, others []source.Part) {
	for _, part := range source.PathParts(p.options.roots(at), url) {
		if slices.ContainsFunc(p.folderColumns, func(name string) bool { return ident.Equal(name, part.Name) }) {
			constants = append(constants, part)
		} else {
			others = append(others, part)
		}
	}
	return constants, others
}

// mayMatch reports whether the folders and the name of an object allow a row to pass the filter.
func (p *Scan) mayMatch(at location, url string) bool {
	constants, _ := p.folderValues(at, url)
	if column := p.options.Source.Columns.FileName; column != "" {
		constants = append(constants, source.Part{Name: column, Text: url})
	}
	zones := map[int32]index.Zone{}
	for _, c := range constants {
		f := p.all.Fields[p.all.Index(c.Name)]
		if zone, isKnown := c.Zone(f.Type); isKnown {
			zones[f.ID] = zone
		}
	}
	return index.Prune(p.filter, index.ZonesOf(zones).Of) != index.None
}
