package source

import (
	"cmp"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/parquet/file"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
)

// firstReservedID is the lowest field id of Iceberg's metadata columns, such as _row_id.
const firstReservedID = 2147483447

// nameByIDs applies Options.FieldNames to a file's schema, and returns the columns that are not skipped.
func nameByIDs(pf *file.Reader, names map[int32]string) (wanted []int, _ error) {
	root := pf.MetaData().Schema.Root()
	if names == nil {
		return upTo(root.NumFields()), nil
	}
	for i := range root.NumFields() {
		column := root.Field(i)
		switch name, isKnown := names[column.FieldID()]; {
		case name != "":
			wanted = append(wanted, i)
		case column.FieldID() < 0:
			return nil, fmt.Errorf("column %q has no Iceberg field id", column.Name())
		case !isKnown && column.FieldID() < firstReservedID:
			return nil, fmt.Errorf("column %q has the field id %d, which the table does not have", column.Name(), column.FieldID())
		}
	}

	renamed, err := renamedGroup(root, root.Name(), names)
	if err == nil {
		pf.MetaData().Schema = pqschema.NewSchema(renamed)
	}
	return wanted, err
}

// renamedNode gives a field with an unknown id a name that matches no field of the table, because its own name may have been reused.
func renamedNode(n pqschema.Node, names map[int32]string) (pqschema.Node, error) {
	name := n.Name()
	if n.FieldID() >= 0 {
		name = cmp.Or(names[n.FieldID()], fmt.Sprintf("%s (field id %d)", name, n.FieldID()))
	}
	leaf, isLeaf := n.(*pqschema.PrimitiveNode)
	switch {
	case !isLeaf:
		return renamedGroup(n.(*pqschema.GroupNode), name, names)
	case name == n.Name():
		return n, nil
	}
	return pqschema.NewPrimitiveNodeLogical(name, n.RepetitionType(), n.LogicalType(), leaf.PhysicalType(), leaf.TypeLength(), n.FieldID())
}

func renamedGroup(g *pqschema.GroupNode, name string, names map[int32]string) (_ *pqschema.GroupNode, err error) {
	fields := make(pqschema.FieldList, g.NumFields())
	for i := range fields {
		fields[i], err = renamedNode(g.Field(i), names)
		if err != nil {
			return nil, err
		}
	}
	if g.LogicalType() == nil || g.LogicalType().IsNone() {
		return pqschema.NewGroupNodeConverted(name, g.RepetitionType(), fields, g.ConvertedType(), g.FieldID())
	}
	return pqschema.NewGroupNodeLogical(name, g.RepetitionType(), fields, g.LogicalType(), g.FieldID())
}

func project(s *arrow.Schema, columns []int) *arrow.Schema {
	fields := make([]arrow.Field, len(columns))
	for i, column := range columns {
		fields[i] = s.Field(column)
	}
	return arrow.NewSchema(fields, nil)
}
