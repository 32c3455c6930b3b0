package planner

import (
	"context"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
)

// findTables handles wire.ActionFindTables.
func (s *Planner) findTables(
	ctx context.Context, sess session.Session, req wire.FindTables,
) (list wire.TableList, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}

	names := s.withDependencies(ctx, view, req.Names)
	for _, name := range names {
		isRetyped, err := s.retypeOutdated(ctx, sess, view, name)
		if err != nil {
			return list, err
		}
		if isRetyped {
			view = s.engine.Catalog.View()
		}
	}
	for _, name := range names {
		if naming.IsSystemTable(name) {
			info, err := s.services.System.Describe(ctx, name)
			if err != nil {
				return list, err
			}
			list.Tables = append(list.Tables, info)
			continue
		}
		if v, ok := access.View(ctx, view, name); ok {
			info := viewInfo(ctx, view, v)
			if info.View.IsBarrier {
				info.Schema.Fields = s.storedColumnsOf(ctx, view, v)
			}
			list.Views = append(list.Views, info)
			continue
		}
		t, err := access.Resolve(ctx, view, name, expr.At{}, access.Describe)
		if err != nil {
			return list, err
		}
		list.Tables = append(list.Tables, s.currentInfo(ctx, view, t))
	}

	var sequences []*sequences.Sequence
	for _, name := range req.Names {
		if q, err := access.Sequence(ctx, view, name); err == nil && !slices.Contains(sequences, q) {
			sequences = append(sequences, q)
		}
	}
	list.Sequences, err = s.describeSequences(ctx, view, sequences)
	return list, err
}

// withDependencies returns the sorted names of the tables and views that match names, and of their transitive
// dependencies.
func (s *Planner) withDependencies(ctx context.Context, view *catalog.State, names []string) []string {
	found := map[string]bool{}
	for i := 0; i < len(names); i++ {
		if s.services.System.Has(names[i]) {
			found[ident.Fold(names[i])] = true
		}
		for _, name := range access.Matching(ctx, view, names[i]) {
			if v, ok := access.View(ctx, view, name); ok && !found[name] {
				names = append(names, v.Dependencies...)
			}
			found[name] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}
