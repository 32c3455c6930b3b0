package namespace

import (
	"maps"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	maxViewBytes   = tablekind.MaxQueryBytes
	maxViewColumns = 10_000
)

// Views returns all views, ordered by name. Do not change them, because they are shared.
func (ns *Namespace) Views() []*wire.View { return ns.views.Values() }

// View returns a view.
func (ns *Namespace) View(name string) (*wire.View, bool) { return ns.views.Get(name) }

// ViewMap returns the views by name. Do not change it.
func (ns *Namespace) ViewMap() collections.Map[string, *wire.View] { return ns.views }

// ViewNames returns the names of all views, sorted.
func (ns *Namespace) ViewNames() []string { return ns.views.Keys() }

// CheckView rejects a view with an invalid name, or that exceeds a limit.
func CheckView(v *wire.View) error {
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

// WithView adds or replaces a view, which must not change afterwards. The caller has checked that no table or sequence
// has its name. If its dependencies are new, the caller then calls CheckCycles.
func (ns Namespace) WithView(v *wire.View) Namespace {
	collections.Edit(&ns.views).Set(v.Name, v)
	return ns
}

// WithoutView removes a view.
func (ns Namespace) WithoutView(name string) Namespace {
	collections.Edit(&ns.views).Delete(name)
	return ns
}

// CommentView sets a view's comment.
func (ns Namespace) CommentView(old *wire.View, comment string) Namespace {
	v := *old
	v.Comment = comment
	return ns.WithView(&v)
}

// CommentViewColumn sets the comment on a view's column.
func (ns Namespace) CommentViewColumn(old *wire.View, name, comment string) (Namespace, error) {
	column, err := wire.ResolveName(name, old.Output)
	if err != nil {
		return ns, err
	}
	if column == "" {
		return ns, fault.Errorf(fault.ColumnNotFound, "view %q has no column %q%s",
			old.Name, name, fault.DidYouMean(name, old.Output))
	}

	v := *old
	v.ColumnComments = map[string]string{}
	maps.Copy(v.ColumnComments, old.ColumnComments)
	v.ColumnComments[column] = comment
	return ns.WithView(&v), nil
}

// RenameView gives a view another name.
func (ns Namespace) RenameView(old *wire.View, to string) (Namespace, error) {
	if err := ns.CheckNew(to); err != nil {
		return ns, err
	}
	v := *old
	v.Name = to
	next := ns.WithoutView(old.Name).WithView(&v)
	if err := next.CheckCycles(&v); err != nil {
		return ns, err
	}
	return next, nil
}
