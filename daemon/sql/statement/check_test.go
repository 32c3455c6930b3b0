package statement

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

func TestColumnLists(t *testing.T) {
	orders := &catalog.Snapshot{
		Name:   "orders",
		Schema: &schema.Schema{Fields: []schema.Field{{ID: 1, Name: "id"}, {ID: 2, Name: "price"}}},
	}
	orders.Options.PrimaryKey = []string{"id"}
	for _, c := range []struct {
		columns []string
		want    fault.Code
		key     bool
	}{
		{[]string{"price"}, "", false},
		{[]string{"price", "id"}, "", true},
		{[]string{"price", "price"}, fault.InvalidArgument, false},
		{[]string{"prize"}, fault.ColumnNotFound, false},
	} {
		var set []sql.Assignment
		for _, name := range c.columns {
			set = append(set, sql.Assignment{Column: name})
		}
		fields, insertErr := targetColumns(orders, c.columns, len(c.columns))
		_, updateErr := new(Node).planRows(t.Context(), orders, nil, set, nil)
		for _, err := range []error{insertErr, updateErr} {
			if (err == nil) != (c.want == "") || (err != nil && !fault.IsCode(err, c.want)) {
				t.Errorf("%v: got %v; want code %q", c.columns, err, c.want)
			}
		}
		if (insertErr == nil && fields[0].Name != c.columns[0]) || assignsKey(orders, set) != c.key {
			t.Errorf("%v: wrong column order, or a key assignment is not %v", c.columns, c.key)
		}
	}
	if _, err := targetColumns(orders, nil, 1); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("one value for two columns: %v", err)
	}
	var postgres Node
	postgres.Source.ShortRows = true
	if fields, err := postgres.insertedColumns(orders, nil, 1); err != nil || len(fields) != 1 {
		t.Errorf("one value for two columns with ShortRows: %v, %v", fields, err)
	}
}
