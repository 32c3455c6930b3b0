package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

func init() { register(&CreateView{}, &DropView{}) }

// CreateView stores a view. The proposer has validated the query, because the catalog cannot parse SQL.
type CreateView struct{ wire.CreateView }

func (*CreateView) kind() changeKind { return changeKind{"create_view", transactional} }

func (c *CreateView) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "view create", Object: c.Name}
}

func (c *CreateView) apply(s *State) (Result, error) {
	if err := s.CheckCreates(s.caller(), c.Name); err != nil {
		return Result{}, err
	}
	old, exists := s.Namespace.views.Get(c.Name)
	if exists && c.IfNotExists {
		return Result{Duplicate: true}, nil
	}
	if exists && c.Replace {
		if err := s.checkManages(c.Name); err != nil {
			return Result{}, err
		}
	} else if err := s.Namespace.checkFree(c.Name); err != nil {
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
	if err := checkView(v); err != nil {
		return Result{}, err
	}
	collections.Edit(&s.Namespace.views).Set(v.Name, v)
	return Result{}, s.Namespace.checkCycles(v)
}

// checkPermanent rejects a permanent view of a temporary table, which only one session could read.
func checkPermanent(v *wire.View) error {
	for _, name := range v.Dependencies {
		if wire.IsTemporary(name) && !wire.IsTemporary(v.Name) {
			_, table := wire.SplitName(name)
			return fault.Errorf(fault.InvalidArgument, "view %q cannot be permanent, because %q is temporary",
				v.Name, table).
				WithHint("CREATE TEMP VIEW").WithState(fault.InvalidDefinition)
		}
	}
	return nil
}

// DropView removes a view.
type DropView wire.DropView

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
			WithHint("DROP MATERIALIZED VIEW %s", wire.SQLName(c.Name))
	case s.Namespace.kindOf(c.Name) == "table":
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q is a table, not a view", c.Name).
			WithHint("to delete the table with all its rows: DROP TABLE %s", wire.SQLName(c.Name))
	case s.Namespace.kindOf(c.Name) == "view":
		collections.Edit(&s.Namespace.views).Delete(c.Name)
		return Result{}, nil
	case c.IfExists:
		return Result{Duplicate: true}, nil
	}
	near := suggest(c.Name, s.Namespace.views.Keys())
	return Result{}, fault.Errorf(fault.TableNotFound, "view %q does not exist%s", c.Name, near).
		WithHint("tarn table list")
}

func checkView(v *wire.View) error {
	if err := base.CheckTableName(v.Name); err != nil {
		return err
	}
	if len(v.Columns) > maxViewColumns {
		return fault.Errorf(fault.LimitExceeded, "view %q names %d columns; the limit is %d",
			v.Name, len(v.Columns), maxViewColumns)
	}
	for _, column := range v.Columns {
		if err := base.CheckText("column name", column, schema.MaxNameBytes); err != nil {
			return err
		}
	}
	return base.CheckText("view query", v.Query, maxViewBytes)
}

// commentView sets a view's comment. The result has no table.
func (ns *Namespace) commentView(old *wire.View, comment string) (Result, error) {
	v := *old
	v.Comment = comment
	collections.Edit(&ns.views).Set(v.Name, &v)
	return Result{}, nil
}

// commentViewColumn sets the comment on a view's column. The result has no table.
func (ns *Namespace) commentViewColumn(old *wire.View, name, comment string) (Result, error) {
	column, err := wire.ResolveName(name, old.Output)
	if err != nil {
		return Result{}, err
	}
	if column == "" {
		return Result{}, fault.Errorf(fault.ColumnNotFound, "view %q has no column %q%s",
			old.Name, name, fault.DidYouMean(name, old.Output))
	}

	v := *old
	v.ColumnComments = map[string]string{}
	maps.Copy(v.ColumnComments, old.ColumnComments)
	v.ColumnComments[column] = comment
	collections.Edit(&ns.views).Set(v.Name, &v)
	return Result{}, nil
}

// renameView gives a view another name. The result has no table.
func (ns *Namespace) renameView(old *wire.View, to string) (Result, error) {
	if err := base.CheckTableName(to); err != nil {
		return Result{}, err
	}
	if err := ns.checkFree(to); err != nil {
		return Result{}, err
	}
	v := *old
	v.Name = to
	views := collections.Edit(&ns.views)
	views.Delete(old.Name)
	views.Set(to, &v)
	return Result{}, ns.checkCycles(&v)
}
