package statement

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

func TestColumnLists(t *testing.T) {
	orders := &catalog.Snapshot{Name: "orders", Schema: &schema.Schema{Fields: []schema.Field{{ID: 1, Name: "id"}, {ID: 2, Name: "price"}}}}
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
		to, insertErr := newTarget(orders, c.columns, len(c.columns))
		for _, err := range []error{insertErr, checkAssignments(orders, set)} {
			if (err == nil) != (c.want == "") || err != nil && !fault.IsCode(err, c.want) {
				t.Errorf("%v: got %v; want code %q", c.columns, err, c.want)
			}
		}
		if insertErr == nil && to.fields[0].Name != c.columns[0] || assignsKey(orders, set) != c.key {
			t.Errorf("%v: wrong column order, or a key assignment is not %v", c.columns, c.key)
		}
	}
	if _, err := newTarget(orders, nil, 1); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("one value for two columns: %v", err)
	}
}

func TestLiteral(t *testing.T) {
	fixed := &arrow.FixedSizeBinaryType{ByteWidth: 2}
	for _, c := range []struct {
		kind       expr.Kind
		text, want string // want "": an error
		typ        arrow.DataType
	}{
		{expr.String, "ab", "6162", fixed},
		{expr.Bytes, "6162", "6162", fixed},
		{expr.Bytes, "6162", "ab", arrow.BinaryTypes.Binary},
		{expr.String, "6162", "6162", arrow.BinaryTypes.Binary},
		{expr.Bytes, "6162", "", arrow.BinaryTypes.String},
		{expr.Date, "2024-01-01", "", arrow.BinaryTypes.Binary},
	} {
		if got, err := literal(&expr.Value{Kind: c.kind, Text: c.text}, c.typ); string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%v %q as %s: got %q, %v; want %q", c.kind, c.text, c.typ, got, err, c.want)
		}
	}
}
