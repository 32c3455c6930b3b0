package access

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
)

// Sequences returns the sequences that the caller sees, sorted by name.
func Sequences(ctx context.Context, view *catalog.State) []*sequences.Sequence {
	return visibleSequences(ctx, view, view.Sequences())
}

func visibleSequences(ctx context.Context, view *catalog.State, all []*sequences.Sequence) []*sequences.Sequence {
	return slices.DeleteFunc(all, func(q *sequences.Sequence) bool {
		return q == nil || checkSession(ctx, q.Name) != nil || !view.SeesSequence(Caller(ctx, view), q)
	})
}

// Sequence returns the sequence that a SQL statement calls name, or fault.TableNotFound if the caller sees none. See
// wire.ResolveName for the rule.
func Sequence(ctx context.Context, view *catalog.State, name string) (*sequences.Sequence, error) {
	matching := visibleSequences(ctx, view, view.MatchingSequences(name))
	var names []string
	for _, q := range matching {
		names = append(names, q.Name)
	}
	stored, err := wire.ResolveName(name, names)
	if err != nil {
		return nil, err
	}
	if stored == "" {
		return nil, catalog.NoSequenceError(name)
	}
	return matching[slices.Index(names, stored)], nil
}

// CheckSequence rejects a caller who lacks a privilege on the sequence with an id. As in PostgreSQL, UPDATE includes
// USAGE.
func CheckSequence(ctx context.Context, view *catalog.State, id string, p wire.Privileges) error {
	q := view.SequenceStore.ByID(id)
	if len(visibleSequences(ctx, view, []*sequences.Sequence{q})) == 0 {
		return rights.Denied("permission denied for the sequence, or it was dropped")
	}
	a := view.SequenceAccess(Caller(ctx, view), q)
	if a.Has(p) || (p == wire.Usage && a.Has(wire.Update)) {
		return nil
	}
	return rights.Denied("permission denied for sequence %q: %s lacks the privilege %s", q.Name, a.Who.User, p).
		WithHint("the owner can run: GRANT %s ON SEQUENCE %s TO %s", p, q.Name, expr.Col(a.Who.User))
}

// DescribeSequence describes a sequence that the caller sees. newest has the counters if view is a transaction's state.
func DescribeSequence(ctx context.Context, view, newest *catalog.State, q *sequences.Sequence) wire.SequenceInfo {
	info := wire.SequenceInfo{SequenceDefinition: q.SequenceDefinition}
	if a := view.SequenceAccess(Caller(ctx, view), q); a.Has(wire.Select) || a.Has(wire.Usage) {
		info.Counter = &q.SequenceCounter
		if committed := newest.SequenceStore.ByID(q.ID); committed != nil && !q.IsUncommitted {
			info.Counter = &committed.SequenceCounter
		}
	}
	t, err := view.TableByID(q.Table)
	if err != nil || !Of(ctx, view, t).IsVisible() {
		return info
	}
	if i := t.Schema.ByIdentity(q.Column); i >= 0 {
		info.Table = t.Name
		info.Column = t.Schema.Fields[i].Name
	}
	return info
}
