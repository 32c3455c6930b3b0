package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

func init() { register(&CreateView{}, &DropView{}) }

// CreateView stores a view. The proposer has validated the query, because the catalog cannot parse SQL.
type CreateView struct{ objdef.CreateView }

func (*CreateView) kind() changeKind { return changeKind{"create_view", transactional} }

func (c *CreateView) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "view create", Object: c.Name}
}

func (c *CreateView) apply(s *State) (Result, error) {
	if err := s.CheckCreates(s.caller(), c.Name); err != nil {
		return Result{}, err
	}
	old, exists := s.Namespace.View(c.Name)
	if exists && c.IfNotExists {
		return Result{Duplicate: true}, nil
	}
	if exists && c.Replace {
		if err := s.checkManages(c.Name); err != nil {
			return Result{}, err
		}
	} else if err := s.Namespace.CheckFree(c.Name); err != nil {
		return Result{}, err
	}

	v := &wire.View{
		Name:         c.Name,
		Columns:      c.Columns,
		Query:        c.Query,
		Dependencies: c.Dependencies,
		Sources:      c.Sources.WithoutIDs(),
		Output:       c.Output,
		Security:     c.Security,
		Created:      s.time,
		By:           audit.Names(s.by),
	}
	if err := checkNewSources(s, v.Name, v.Sources); err != nil {
		return Result{}, err
	}
	if err := checkPermanent(v); err != nil {
		return Result{}, err
	}

	if exists {
		if err := checkKeepsColumns(s, old, v); err != nil {
			return Result{}, err
		}
		v.ID = old.ID
		v.Comment = old.Comment
		v.ColumnComments = maps.Clone(old.ColumnComments)
		maps.DeleteFunc(v.ColumnComments, func(column, _ string) bool { return !slices.Contains(v.Output, column) })
		v.Rules = rights.Redefined(s.caller(), old.Rules)
	} else {
		v.Rules = s.Rights.ForNew(s.caller(), v.Name, nil)
		s.TableStore.lastID++
		v.ID = fmt.Sprint(s.TableStore.lastID)
	}
	if err := namespace.CheckView(v); err != nil {
		return Result{}, err
	}
	s.Namespace = s.Namespace.WithView(v)
	return Result{}, s.Namespace.CheckCycles(v)
}

// checkPermanent rejects a permanent view of a temporary table, which only one session could read.
func checkPermanent(v *wire.View) error {
	for _, name := range v.Dependencies {
		if naming.IsTemporary(name) && !naming.IsTemporary(v.Name) {
			_, table := wire.SplitName(name)
			return fault.Errorf(fault.InvalidArgument, "view %q cannot be permanent, because %q is temporary",
				v.Name, table).
				WithHint("CREATE TEMP VIEW").WithState(fault.InvalidDefinition)
		}
	}
	return nil
}

// DropView removes a view.
type DropView objdef.DropView

func (*DropView) kind() changeKind {
	return changeKind{"drop_view", transactional | onFullDisk}
}

func (c *DropView) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "view drop", Object: c.Name}
}

func (c *DropView) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	switch t, err := s.Table(c.Name); {
	case err == nil && t.Kind == wire.KindMaterializedView:
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q is a materialized view", c.Name).
			WithHint("DROP MATERIALIZED VIEW %s", naming.SQLName(c.Name))
	case s.Namespace.KindOf(c.Name) == "table":
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q is a table, not a view", c.Name).
			WithHint("to delete the table with all its rows: DROP TABLE %s", naming.SQLName(c.Name))
	case s.Namespace.KindOf(c.Name) == "view":
		s.Namespace = s.Namespace.WithoutView(c.Name)
		return Result{}, nil
	case c.IfExists:
		return Result{Duplicate: true}, nil
	}
	near := namespace.Suggest(c.Name, s.Namespace.ViewNames())
	return Result{}, fault.Errorf(fault.TableNotFound, "view %q does not exist%s", c.Name, near).
		WithHint("tarn table list")
}

// dependenciesOf returns the names that a view or materialized view reads. It returns nil for other names.
func dependenciesOf(s *State, name string) []string {
	if v, ok := s.Namespace.View(name); ok {
		return v.Dependencies
	}
	if t, ok := s.findTable(name); ok && t.traits().IsRefreshed {
		return t.options.View.Dependencies
	}
	return nil
}

// transitiveInputs returns a name and the names that it reads at any depth.
func transitiveInputs(s *State, name string) map[string]bool {
	found := map[string]bool{}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		if !found[queue[0]] {
			found[queue[0]] = true
			queue = append(queue, dependenciesOf(s, queue[0])...)
		}
	}
	return found
}
