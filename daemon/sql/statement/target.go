package statement

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// targetColumns resolves the columns that a statement assigns; nil names means all table columns. It fails unless there
// are exactly given columns.
func targetColumns(t *catalog.Snapshot, names []string, given int) (fields []schema.Field, err error) {
	if names == nil {
		fields = t.Schema.Fields
	}
	isAssigned := map[int]bool{}
	for _, name := range names {
		i := t.Schema.Index(name)
		if i < 0 {
			return nil, missingColumn(t.Name, name, t.Schema.Fields)
		}
		if isAssigned[i] {
			return nil, fault.Errorf(fault.InvalidArgument, "column %q is assigned more than once",
				t.Schema.Fields[i].Name)
		}
		isAssigned[i] = true
		fields = append(fields, t.Schema.Fields[i])
	}

	if given != len(fields) {
		return nil, wrongNumber(t, fields, given)
	}
	return fields, nil
}

// insertedColumns is targetColumns for an INSERT; see wire.Statement.ShortRows.
func (n *Node) insertedColumns(t *catalog.Snapshot, names []string, given int) ([]schema.Field, error) {
	if names == nil && n.Source.ShortRows && given < len(t.Schema.Fields) {
		return t.Schema.Fields[:given:given], nil
	}
	return targetColumns(t, names, given)
}

// position returns the index of a column in a list, or -1.
func position(fields []schema.Field, f schema.Field) int {
	return (&schema.Schema{Fields: fields}).ByID(f.ID)
}

func missingColumn(table, name string, columns []schema.Field) error {
	known := schema.Schema{Fields: columns}
	return fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s",
		table, name, fault.DidYouMean(name, known.Names())).
		WithHint("columns are %s", strings.Join(known.Names(), ", "))
}

func wrongNumber(t *catalog.Snapshot, fields []schema.Field, given int) error {
	names := (&schema.Schema{Fields: fields}).Names()
	return fault.Errorf(fault.InvalidArgument, "the statement gives %s for %s of table %q",
		fault.Count(given, "value"), fault.Count(len(names), "column"), t.Name).
		WithHint("list the target columns: INSERT INTO %s (%s) …", naming.SQLName(t.Name), strings.Join(names, ", "))
}
