package access

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestInheritanceIsBounded builds 2^40 paths from a table to a view, whose 100 columns inherit each tag of the table.
func TestInheritanceIsBounded(t *testing.T) {
	state := catalog.NewState()
	apply := func(change catalog.Change) {
		t.Helper()
		next, r := state.Apply(catalog.Command{Change: change}.ByNode(), state.Index()+1)
		if r.Err != nil {
			t.Fatalf("%T: %v", change, r.Err)
		}
		state = next
	}
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprint("c", i))
	}
	createView := func(v objdef.CreateView) {
		v.Query = "a query without lineage"
		for _, name := range v.Dependencies {
			read := []wire.ViewColumn{{Name: "c0", Current: "c0", IsRead: true}}
			v.Sources = append(v.Sources, wire.ViewSource{Name: name, Current: name, Columns: read})
		}
		apply(&catalog.CreateView{CreateView: v})
	}

	columns := []schema.Field{{Name: "c0", Type: arrow.PrimitiveTypes.Int64}}
	apply(&catalog.CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: columns}})
	layer := []string{"t"}
	for i := range 40 {
		next := []string{fmt.Sprint("a", i), fmt.Sprint("b", i)}
		for _, name := range next {
			createView(objdef.CreateView{Name: name, Dependencies: layer, Output: names[:1]})
		}
		layer = next
	}
	createView(objdef.CreateView{Name: "top", Dependencies: layer, Output: names, Security: wire.SecurityDefiner})
	grant := objdef.GrantOn{
		On:         objdef.OnTables,
		Names:      []string{"top"},
		Roles:      []string{"reader"},
		Privileges: wire.Select,
	}
	apply(&catalog.ChangeRights{Grant: &grant})

	for i, step := range []struct {
		change     objdef.ColumnTags
		tags       int
		isReadable bool
	}{
		{objdef.ColumnTags{Names: names[:1]}, 100, true},
		{objdef.ColumnTags{Names: names}, 0, false},
		{objdef.ColumnTags{Names: names[2:], Unset: true}, 200, true},
	} {
		step.change.Column = "c0"
		apply(&catalog.ChangeRights{Rules: &objdef.AlterRules{Name: "t", Tags: &step.change}})
		top, _ := state.Namespace.View("top")
		_, isReadable := View(callOf(t, auth.Reader), state, "top")
		if len(top.Rules.Tags) != step.tags || isReadable != step.isReadable {
			t.Errorf("step %d: %d tags, readable: %t; want %d, %t",
				i, len(top.Rules.Tags), isReadable, step.tags, step.isReadable)
		}
	}
}
