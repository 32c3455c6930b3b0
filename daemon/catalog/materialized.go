package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// A materialized view is a table with wire.TableOptions.View. Package matview writes its rows and its positions.

// CheckNotMaterialized rejects an operation, such as "a rollback", on a materialized view.
func (t *Snapshot) CheckNotMaterialized(operation string) error {
	if t.Options.View == nil {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "materialized view %q does not support %s", t.Name, operation).
		WithState(fault.WrongObjectType).
		WithHint("change its sources, or run CREATE OR REPLACE MATERIALIZED VIEW; a clone is an ordinary table: "+
			"tarn table clone %s NAME", t.Name)
}

// IsAdditiveView reports whether a name belongs to an additive materialized view.
func (s *State) IsAdditiveView(name string) bool {
	t, exists := s.findTable(name)
	return exists && t.options.View.IsAdditive()
}

// checkViewOptions rejects the options of a materialized view that would change or reject its rows.
func checkViewOptions(o wire.TableOptions) error {
	if o.View == nil {
		return nil
	}

	hasConstraints := len(o.PrimaryKey) > 0 || len(o.Checks) > 0
	isTopic := o.Topic != wire.TopicOptions{}
	switch {
	case hasConstraints || o.SequenceBy != "" || isTopic || o.Bucket != nil:
		return fault.Errorf(fault.Unsupported,
			"a materialized view cannot have constraints or a sequence column, and cannot be a topic or a bucket")
	case removesRows(o):
		return fault.Errorf(fault.Unsupported,
			"the storage policy of a materialized view cannot archive or delete rows")
	}
	return CheckText("view query", o.View.Query, maxViewBytes)
}

func (t *tableState) checkViewAlter(a wire.AlterTable, next *tableState) error {
	if next.lastSchema() == t.lastSchema() || a.Column.IsComment() {
		return nil
	}
	return t.newest.CheckNotMaterialized("a change of the columns or constraints")
}

// setRefreshInterval changes t, an unpublished copy.
func (t *tableState) setRefreshInterval(a wire.AlterTable) error {
	if t.options.View == nil || *a.RefreshEvery < 0 {
		return fault.Errorf(fault.InvalidArgument, "REFRESH EVERY needs a materialized view and a positive interval").
			WithState(fault.WrongObjectType)
	}
	t.options.View = new(*t.options.View)
	t.options.View.Every = *a.RefreshEvery
	return nil
}

// checkReplaces rejects the replacement of a table by a materialized view, and the reverse. t may be nil.
func (t *tableState) checkReplaces(c wire.CreateTable) error {
	if t == nil || (t.options.View == nil) == (c.Options.View == nil) {
		return nil
	}
	if err := t.newest.CheckNotMaterialized("CREATE OR REPLACE TABLE"); err != nil {
		return err
	}
	return NotMaterializedError(t.name)
}

// NotMaterializedError returns the error for a table or view in the place of a materialized view.
func NotMaterializedError(name string) error {
	return fault.Errorf(fault.InvalidArgument, "%q is not a materialized view", name).WithState(fault.WrongObjectType).
		WithHint("SELECT * FROM system.materialized_views")
}
