package system

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// queryLogFor returns the form of the query log that a cluster writes. A node with protocol 1 would show users the
// restricted numbers of the newer form.
func queryLogFor(view *catalog.State) *systable.Table[systable.Logged] {
	if view.Protocol() < 2 {
		return systable.QueryLogV1
	}
	return systable.QueryLog
}

// flushQueryLog writes the buffered rows of the query log. They stay buffered while the table lacks columns.
func (r *recorder) flushQueryLog(ctx context.Context) error {
	table := queryLogFor(r.engine.Catalog.View())
	if err := r.addColumns(ctx, naming.QueryLogTable, table.Schema); err != nil {
		return err
	}

	node := r.nodeName()
	var rows []systable.Logged
	for _, e := range r.log.Take() {
		if table == systable.QueryLogV1 && e.IsRestricted {
			e.CPU = 0
			e.HiddenRows = 0
		}
		rows = append(rows, systable.Logged{Entry: e, Node: node})
	}
	return r.write(ctx, naming.QueryLogTable, table.Schema, table.Batch(rows), &r.log.Dropped)
}

// addColumns adds the columns that a stored system table lacks, in their order. Other nodes may do so at the same time.
func (r *recorder) addColumns(ctx context.Context, table string, columns *schema.Schema) error {
	lacks := func(f schema.Field) bool {
		stored, err := resolveStored(r.engine.Catalog.View(), table, expr.At{})
		return err == nil && stored.Schema.Index(f.Name) < 0
	}
	for _, f := range columns.Fields {
		if !lacks(f) {
			continue
		}
		_, err := r.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.AlterTable{Name: table, Add: &f}})
		if err != nil && lacks(f) {
			return err
		}
	}
	return nil
}

// restrictedColumns are the columns of the query log that could reveal rows which a user may not read.
var restrictedColumns = []string{"cpu_ms", "rows_read", "bytes_read", "rows_written", "bytes_written"}

// queryLogRestriction returns what a user other than an administrator sees of a stored query log.
func queryLogRestriction(user string, stored *schema.Schema) *expr.Restriction {
	r := &expr.Restriction{Where: expr.New(expr.Eq, expr.Col("user_name"), expr.Lit(expr.String, user))}
	if stored.Index(systable.Restricted) < 0 { // it has no such numbers
		return r
	}

	r.Masks = map[string]*expr.Expr{}
	for _, name := range restrictedColumns {
		r.Masks[name] = expr.New(expr.Case, expr.Col(systable.Restricted), expr.Lit(expr.Null, ""), expr.Col(name))
	}
	return r
}
