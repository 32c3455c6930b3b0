package catalog

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestAutomaticWidenRefuses: types that do not fit each other are refused, also for a column with
// integers that a file had in another form.
func TestExactWidenRefuses(t *testing.T) {
	w := newWorld(t)
	integer := arrow.Field{Name: "a", Type: arrow.PrimitiveTypes.Int64, Nullable: true}
	w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
		Name: "nested",
		Fields: []schema.Field{{
			Name:       "p",
			Type:       arrow.StructOf(integer, arrow.Field{Name: "b", Type: integer.Type, Nullable: true}),
			Nullable:   true,
			IsInferred: true,
		}},
		Options: wire.TableOptions{Noncanonical: []string{"p"}},
	}}})
	for _, to := range []string{"struct<x: string>", "list<int64>", "struct<A: string, b: string>"} {
		code := fault.InvalidArgument
		if to == "struct<A: string, b: string>" {
			code = fault.SchemaMismatch
		}
		widen := &wire.Widen{Column: "p", Type: to, IsAutomatic: true}
		w.refuse(Command{Change: &AlterTable{Name: "nested", Widen: widen}}, code)
	}
}
