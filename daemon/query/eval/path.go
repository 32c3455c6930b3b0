package eval

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Path selects a part of a nested value, or of a JSON document in it:
//
//	device.os      attrs['pod']      items[1].price      event.body ->> '$.user.id'
//
// A path into a stored column is an input of the scan, like a column, because a segment may have it as a subcolumn; see
// path_read.go. Any other path is a function of its operand. A Path is immutable once it is bound.
type Path struct {
	Text string         // as the query has it
	Type arrow.DataType // of the result

	steps   []pathStep
	json    *jsonPath      // follows the steps; may be nil
	counted arrow.DataType // not nil: the path ends with the number of elements of values of this type
	stored  format.Path
}

// pathStep selects a field of a struct, the value of a key of a map, or an element of a list.
type pathStep struct {
	from  arrow.DataType
	name  string // of the field, or the key's index.AppendKey
	index int    // of the element, from 1; negative: from the end
}

// Key identifies the path among those into its column, however it is spelled.
func (p *Path) Key() string {
	var key []byte
	for _, step := range p.steps {
		key = fmt.Appendf(key, "%q%d", step.name, step.index)
	}
	if p.json != nil {
		key = fmt.Appendf(key, "%#v%s", p.json.Path, p.json.castTo)
	}
	if p.counted != nil {
		key = append(key, '#')
	}
	return string(key)
}

// isPathStep reports whether e is x[i] or struct_extract(x, 'name'), which is also how the parser represents x.name.
func isPathStep(e *expr.Expr) bool {
	return e.Op == expr.Subscript || (e.Op == expr.Call && e.Name == "struct_extract" && len(e.Args) == 2)
}

// nestedPath binds a field or a subscript.
func (b *Binder) nestedPath(e *expr.Expr) (Node, error) { return b.path(e, nil) }

// path binds an expression and its fields and subscripts, followed by a path in its JSON documents, which may be nil.
func (b *Binder) path(e *expr.Expr, json *jsonPath) (Node, error) {
	root, steps := b.splitPath(e)
	operand, p, err := b.bindSteps(e, root, steps)
	if err != nil {
		return nil, err
	}

	isStoredJSON := json != nil && operand == nil && schema.IsJSON(p.Type)
	if isStoredJSON {
		p.addJSON(json)
		return b.Stored.Path(root.Name, p), nil
	}

	switch {
	case operand != nil:
		operand = p.node(operand, 0)
	case len(steps) > 0:
		operand = b.Stored.Path(root.Name, p)
	default:
		operand, err = b.Bind(root)
	}
	if json == nil || err != nil {
		return operand, err
	}
	if IsNull(operand) || (p.Type.ID() != arrow.STRING && !schema.IsJSON(p.Type)) {
		return nil, unsupported(json.call, "needs a VARCHAR or JSON value")
	}
	return b.fold(json.node(operand, 0))
}

// splitPath returns the expression that a path starts from, and its fields and subscripts.
func (b *Binder) splitPath(e *expr.Expr) (root *expr.Expr, steps []*expr.Expr) {
	for isPathStep(e) && (len(b.Known) == 0 || b.Known[e.String()] == nil) {
		steps = append(steps, e)
		e = e.Args[0]
	}
	slices.Reverse(steps)
	return e, steps
}

// bindSteps binds the results of splitPath for e. operand is that of pathOperand.
func (b *Binder) bindSteps(e, root *expr.Expr, steps []*expr.Expr) (operand Node, _ *Path, _ error) {
	operand, t, err := b.pathOperand(root)
	if err != nil {
		return nil, nil, err
	}
	p := &Path{Text: e.String(), Type: t}
	for _, step := range steps {
		if operand != nil && isConst(operand) {
			return nil, nil, unsupported(step, "needs a column")
		}
		if err := b.addStep(p, step); err != nil {
			return nil, nil, err
		}
	}
	return operand, p, nil
}

// pathOperand binds the expression that a path starts from. For a stored column it returns only the type, so that the
// scan does not read the whole column.
func (b *Binder) pathOperand(e *expr.Expr) (operand Node, t arrow.DataType, err error) {
	if e.Op == expr.Column && b.Stored != nil {
		operand, err = b.mask(e.Name)
		if operand == nil && err == nil {
			return nil, b.Stored.Type(e.Name), nil
		}
	} else {
		operand, err = b.Bind(e)
	}
	if err != nil {
		return nil, nil, err
	}
	return operand, operand.Typ(), nil
}

// addStep binds a field or a subscript of the path's result.
func (b *Binder) addStep(p *Path, e *expr.Expr) (err error) {
	step := pathStep{from: p.Type}
	list, isList := p.Type.(*arrow.ListType)
	entries, isMap := p.Type.(*arrow.MapType)
	fields, isStruct := p.Type.(*arrow.StructType)
	switch {
	case isStruct:
		step.name, p.Type, err = b.fieldArgument(e, fields)
	case e.Op != expr.Subscript:
		err = unsupported(e, "needs a STRUCT column")
	case isList:
		step.index, err = b.intArgument(e, 1, bigint, math.MinInt32, math.MaxInt32)
		p.Type = list.Elem()
	case isMap:
		step.name, err = b.keyArgument(e, entries.KeyType())
		p.Type = entries.ItemType()
	default:
		err = unsupported(e, "supports subscripts of lists, maps and structs")
	}
	p.steps = append(p.steps, step)
	p.stored = append(p.stored, step.name)
	return err
}

func (b *Binder) fieldArgument(e *expr.Expr, t *arrow.StructType) (name string, _ arrow.DataType, _ error) {
	name, err := b.textArgument(e, 1)
	if err != nil {
		return "", nil, err
	}
	i := slices.IndexFunc(t.Fields(), func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
	if i < 0 {
		return "", nil, fault.Errorf(fault.ColumnNotFound, "no field %q in %s of type %s", name, e.Args[0], TypeText(t))
	}
	return t.Field(i).Name, t.Field(i).Type, nil
}

// keyArgument binds the constant key of a map with string or integer keys, and returns its index key.
func (b *Binder) keyArgument(e *expr.Expr, t arrow.DataType) (string, error) {
	switch {
	case t.ID() == arrow.STRING:
		return b.textArgument(e, 1)
	case !IsInteger(t) || PhysicalOf(t) != PhysicalInt:
		return "", unsupported(e, "does not support keys of type %s", TypeText(t))
	}
	lo, hi := Limits(t)
	key, err := b.intArgument(e, 1, bigint, lo, hi)
	return string(index.IntKey(nil, int64(key))), err
}

// Fits reports whether the path selects the same values, of the same type, from a column that has the type t.
func (p *Path) Fits(t arrow.DataType) bool {
	for _, step := range p.steps {
		t = step.typeIn(t)
		if t == nil {
			return false
		}
	}
	if p.json != nil {
		return schema.IsJSON(t)
	}
	if p.counted != nil {
		return t.ID() == p.counted.ID()
	}
	return sameType(t, p.Type)
}

// typeIn returns the type of what the step selects from a value of type t, or nil if it does not apply.
func (s pathStep) typeIn(t arrow.DataType) arrow.DataType {
	if t.ID() != s.from.ID() {
		return nil
	}
	switch t := t.(type) {
	case *arrow.StructType:
		field, _ := t.FieldByName(s.name)
		return field.Type
	case *arrow.MapType:
		if !sameType(t.KeyType(), s.from.(*arrow.MapType).KeyType()) {
			return nil
		}
		return t.ItemType()
	}
	return t.(*arrow.ListType).Elem()
}

// node returns the node that applies the path to x, except for its first done steps.
func (p *Path) node(x Node, done int) Node {
	if steps := p.steps[min(done, len(p.steps)):]; len(steps) > 0 {
		t := cmp.Or(p.counted, p.Type)
		if p.json != nil {
			t = schema.JSON
		}
		x = &funcNode{x: x, t: t, apply: func(x, out *Vec, _ Bits) error { return applySteps(steps, x, out) }}
	}
	if p.json != nil {
		x = p.json.node(x, max(0, done-len(p.steps)))
	}
	if p.counted != nil {
		count := func(x, out *Vec) { *out = *VecOf(p.Counts(x.Expand().arr.Data())) }
		x = &funcNode{x: x, t: p.Type, apply: neverFailing(count)}
	}
	return x
}

func applySteps(steps []pathStep, x, out *Vec) (err error) {
	a := x.Expand().arr
	for _, step := range steps {
		a, err = step.apply(a)
		if err != nil {
			return err
		}
	}
	*out = *VecOf(a)
	return nil
}

// apply returns the selected part of each value, which is null if the value is null or lacks it.
func (s pathStep) apply(a arrow.Array) (arrow.Array, error) {
	switch a := a.(type) {
	case *array.Struct:
		i, _ := a.DataType().(*arrow.StructType).FieldIdx(s.name)
		return schema.FieldOf(Mem, a, i)
	case *array.Map:
		keyOf := index.KeysOf(a.Keys())
		return takeElements(a, a.Items(), func(start, end int) int {
			for start < end && string(keyOf(start)) != s.name {
				start++
			}
			return start
		})
	}

	lists := a.(*array.List)
	return takeElements(lists, lists.ListValues(), func(start, end int) int {
		if s.index < 0 {
			return end + s.index
		}
		return start + s.index - 1
	})
}

// takeElements returns one of the elements from start up to end for each list or map, or a null if find returns a
// position outside.
func takeElements(a array.ListLike, elements arrow.Array, find func(start, end int) int) (arrow.Array, error) {
	if err := schema.CheckExpansion("the elements", schema.NullBytes(elements.DataType(), int64(a.Len()))); err != nil {
		return nil, err
	}
	if elements.Len() == 0 {
		return schema.UncheckedNulls(Mem, elements.DataType(), a.Len()), nil
	}

	rows := slices.Repeat([]int32{-1}, a.Len())
	for row := range rows {
		if a.IsNull(row) {
			continue
		}
		start, end := a.ValueOffsets(row)
		if at := int64(find(int(start), int(end))); start <= at && at < end {
			rows[row] = int32(at)
		}
	}
	return schema.Take(Mem, elements, rows)
}
