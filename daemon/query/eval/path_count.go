package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/format"
)

// elementCount binds length(x) and cardinality(x). For a list or map in a column, that is the last step of a path,
// because the lengths have a page of their own.
func (b *Binder) elementCount(e *expr.Expr) (Node, error) {
	counted, result := arrow.LIST, arrow.DataType(bigint)
	otherwise := (*Binder).textFunction
	if e.Name == "cardinality" {
		counted, result = arrow.MAP, arrow.PrimitiveTypes.Uint64
		otherwise = func(*Binder, *expr.Expr) (Node, error) { return nil, unsupported(e, "needs a MAP column") }
	}

	root, steps := b.splitPath(e.Args[0])
	if root.Op != expr.Column {
		return otherwise(b, e)
	}
	operand, p, err := b.bindSteps(e.Args[0], root, steps)
	if err != nil {
		return nil, err
	}
	if p.Type.ID() != counted || (operand != nil && isConst(operand)) {
		return otherwise(b, e)
	}

	p.counted = p.Type
	p.Type = result
	p.Text = e.String()
	if operand != nil {
		return p.node(operand, 0), nil
	}
	return b.Stored.Path(root.Name, p), nil
}

// CountsElementsOf reports whether the path is the number of elements of the lists or maps in a page.
func (p *Path) CountsElementsOf(page format.PathPage) bool {
	return p.counted != nil && page.Steps == len(p.steps)
}

// Counts returns the results of such a path, given the lists or maps. It does not read their elements.
func (p *Path) Counts(lists arrow.ArrayData) arrow.Array {
	counts := make([]int64, lists.Offset()+lists.Len()) // the result shares the validity bitmap, with its offset
	if lists.Len() > 0 {
		offsets := arrow.GetData[int32](lists.Buffers()[1].Bytes())
		for i := lists.Offset(); i < len(counts); i++ {
			counts[i] = int64(offsets[i+1] - offsets[i])
		}
	}
	buffers := []*memory.Buffer{lists.Buffers()[0], memory.NewBufferBytes(arrow.GetBytes(counts))}
	return array.MakeFromData(array.NewData(p.Type, lists.Len(), buffers, nil, lists.NullN(), lists.Offset()))
}
