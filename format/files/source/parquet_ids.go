package source

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/parquet/file"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
)

// nameByIDs applies Options.FieldNames to a file's schema, and returns the columns that are not skipped.
func (s *Source) nameByIDs(pf *file.Reader, opts Options) (wanted []int, _ error) {
	root := pf.MetaData().Schema.Root()
	names := fieldNames(opts.FieldNames)
	if names == nil {
		return upTo(root.NumFields()), nil
	}
	columns := make(pqschema.FieldList, root.NumFields())
	for i := range columns {
		column := root.Field(i)
		id, err := s.columnID(column.Name(), column.FieldID(), opts)
		if err != nil {
			return nil, err
		}
		name := droppedName(column.Name())
		if names[id] != "" {
			name = names[id]
			wanted = append(wanted, i)
		}
		columns[i], err = renamedNode(column, name, names)
		if err != nil {
			return nil, err
		}
	}

	renamed, err := pqschema.NewGroupNode(root.Name(), root.RepetitionType(), columns, root.FieldID())
	if err != nil {
		return nil, err
	}
	pf.MetaData().Schema = pqschema.NewSchema(renamed)
	return wanted, nil
}

func renamedNode(n pqschema.Node, name string, names fieldNames) (pqschema.Node, error) {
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
		f := g.Field(i)
		fields[i], err = renamedNode(f, names.nameOf(f.Name(), f.FieldID()), names)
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
