package tabledef

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func orders() TableDefinition {
	fields := []schema.Field{{ID: 1, Name: "id", Type: arrow.PrimitiveTypes.Int64}}
	return TableDefinition{
		Name:      "orders",
		Kind:      wire.KindTable,
		LastField: 1,
		Schemas:   []wire.SchemaInfo{{ID: 3, Fields: fields}},
		SortBy:    []schema.SortKey{{FieldID: 1}},
	}
}

func TestRestoredTableIsEmpty(t *testing.T) {
	table := kit.Must(orders().RestoredTable(7))
	if table.ID != 7 || table.Version != 1 || table.Schema.ID != 3 || table.Search(1).Len() != 0 {
		t.Errorf("got %+v; want version 1 of table 7 with the schema 3", table)
	}
}

func TestForgedDefinitionsAreRefused(t *testing.T) {
	for name, forge := range map[string]func(*TableDefinition){
		"no schema":             func(d *TableDefinition) { d.Schemas = nil },
		"a schema twice":        func(d *TableDefinition) { d.Schemas = append(d.Schemas, d.Schemas[0]) },
		"an unassigned field":   func(d *TableDefinition) { d.LastField = 0 },
		"an unknown sort key":   func(d *TableDefinition) { d.SortBy[0].FieldID = 2 },
		"an unknown lookup key": func(d *TableDefinition) { d.Options.Lookup = []string{"other"} },
		"a path as its name":    func(d *TableDefinition) { d.Name = "../orders" },
		"a current former key": func(d *TableDefinition) {
			d.FormerPartitions = schema.PartitionHistory{{LastSchema: 3}}
		},
	} {
		d := orders()
		forge(&d)
		if _, err := d.RestoredTable(7); err == nil {
			t.Errorf("a definition with %s was accepted", name)
		}
	}
}
