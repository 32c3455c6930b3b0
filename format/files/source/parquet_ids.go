package source

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/parquet/file"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
)

// nameByIDs applies Options.FieldNames to a file's schema, and returns the columns that are not skipped.
func nameByIDs(pf *file.Reader, names fieldNames) (wanted []int, _ error) {
	root := pf.MetaData().Schema.Root()
	if names == nil {
		return upTo(root.NumFields()), nil
	}
	for i := range root.NumFields() {
		column := root.Field(i)
		if err := names.checkColumn(column.Name(), column.FieldID()); err != nil {
			return nil, err
		}
		if names[column.FieldID()] != "" {
			wanted = append(wanted, i)
		}
	}

	renamed, err := renamedGroup(root, root.Name(), names)
	if err != nil {
		return nil, err
	}
	pf.MetaData().Schema = pqschema.NewSchema(renamed)
	return wanted, nil
}

func renamedNode(n pqschema.Node, names fieldNames) (pqschema.Node, error) {
	name := names.nameOf(n.Name(), n.FieldID())
	leaf, isLeaf := n.(*pqschema.PrimitiveNode)
	switch {
	case !isLeaf && strings.HasPrefix(name, droppedPrefix): // the key and the value of a map must keep their names
		return renamedGroup(n.(*pqschema.GroupNode), name, nil)
	case !isLeaf:
		return renamedGroup(n.(*pqschema.GroupNode), name, names)
	case name == n.Name():
		return n, nil
	}
	return pqschema.NewPrimitiveNodeLogical(
		name, n.RepetitionType(), n.LogicalType(), leaf.PhysicalType(), leaf.TypeLength(), n.FieldID(),
	)
}

func renamedGroup(g *pqschema.GroupNode, name string, names fieldNames) (_ *pqschema.GroupNode, err error) {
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
