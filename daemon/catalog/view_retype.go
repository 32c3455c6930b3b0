package catalog

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&RetypeView{}) }

// RetypeView gives a materialized view the column types and the mode that its query has after a change of a source. The
// view keeps its id, its rules and its feed. The same transaction must replace its rows.
type RetypeView struct {
	Name   string         `json:"name"`
	Fields []schema.Field `json:"fields"` // one for each column; only the types are used

	// These replace the same fields of wire.Materialized.
	Mode        string         `json:"mode"`
	Reason      string         `json:"reason"`
	State       []schema.Field `json:"state,omitempty"`
	StateSortBy []string       `json:"state_sort_by,omitempty"`
}

func (*RetypeView) kind() changeKind { return changeKind{"retype_view", transactional} }

func (c *RetypeView) tableNames() []string { return []string{c.Name} }

func (c *RetypeView) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table alter", Object: c.Name, Detail: r.Table.Commit.Detail}
}

func (c *RetypeView) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	old, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if !old.traits().IsRefreshed {
		return Result{}, tablekind.NotMaterializedError(c.Name)
	}

	t := *old
	v := *t.options.View
	v.Mode = c.Mode
	v.Reason = c.Reason
	v.State = c.State
	v.StateSortBy = c.StateSortBy
	t.options.View = &v
	next, err := c.addSchema(&t)
	if err != nil {
		return Result{}, err
	}

	for _, f := range next.Fields {
		widen := wire.Widen{Column: f.Name, Type: schema.TypeText(f.Type)}
		if err := old.checkHeldType(s.ExpiryTime(), widen); err != nil {
			return Result{}, err
		}
	}

	change := &definitionChange{old: old, next: &t, cascade: true} // like a replica, it cannot refuse
	if err := change.updateDependents(s); err != nil {
		return Result{}, err
	}
	if _, err := tablerules.ResolveIndexes(next, t.options); err != nil {
		return Result{}, err
	}
	t.rules = rights.ForSchema(t.rules, t.schemas, next)
	return s.commitTo(&t, Commit{
		Operation: "alter",
		Detail:    "follows the types of its sources",
		SchemaID:  next.ID,
	}), nil
}

// addSchema adds a schema with the new types to t, an unpublished copy.
func (c *RetypeView) addSchema(t *tableState) (*schema.Schema, error) {
	next := &schema.Schema{ID: t.newest.Schema.ID + 1, Fields: slices.Clone(t.newest.Schema.Fields)}
	if len(c.Fields) != len(next.Fields) {
		return nil, fault.Errorf(fault.InvalidArgument, "materialized view %q has %d columns, not %d",
			t.name, len(next.Fields), len(c.Fields))
	}
	for i, to := range c.Fields {
		if err := tablerules.CheckType(to); err != nil {
			return nil, err
		}
		switch f := &next.Fields[i]; {
		case arrow.TypeEqual(f.Type, to.Type):
		case schema.Converts(f.Type, to.Type) == schema.AllValues && t.checkWiden(next, *f, to.Type) == nil:
			f.Type = to.Type
		default:
			if _, err := t.retypeColumn(f, to.Type); err != nil {
				return nil, err
			}
		}
	}
	t.schemas = maps.Clone(t.schemas)
	t.schemas[next.ID] = next
	return next, nil
}
