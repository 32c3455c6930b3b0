package eval

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/index"
)

// What a scan reads for a path differs from block to block:
//
//	the block has                         the path is
//	a subcolumn with its values           a stored column, with all fast paths
//	a JSON path as integers or floats     text on demand; a cast takes the numbers
//	a JSON path, or a prefix, as text     computed, once for each value of a dictionary
//	none of these                         computed from the nearest parent, without the subcolumns off the path

// StoredColumns binds the paths into the columns of a table.
type StoredColumns interface {
	// Type returns the type of a column, given its exact name.
	Type(column string) arrow.DataType
	// Path adds a path to the inputs of the scan. The Field of the result is a PathField.
	Path(column string, path *Path) *ColNode
}

// PathZone says which zone map of a path a predicate compares with.
type PathZone int32

// A JSON path is text, but a cast of it can be compared with the zone map of a subcolumn that has numbers.
const (
	ZoneOfValues PathZone = iota
	ZoneOfIntegers
	ZoneOfFloats
	pathZones
)

// PathField returns the field id that stands for the path in a slot of the batch, in predicates. It is negative, so
// that no table, segment or index has it.
func PathField(slot int) int32 { return -1 - int32(slot)*int32(pathZones) }

// IsPathField reports whether a field id of a predicate stands for a path.
func IsPathField(field int32) bool { return field < 0 }

// SplitPathField returns what the field id of a path stands for.
func SplitPathField(field int32) (slot int, zone PathZone) {
	return int(PathZone(-1-field) / pathZones), PathZone(-1-field) % pathZones
}

// Stored returns the path as segments know it.
func (p *Path) Stored() format.Path { return p.stored }

// endsAt reports whether no step remains after a page.
func (p *Path) endsAt(page format.PathPage) bool {
	if p.json == nil {
		return page.Steps == len(p.steps) && p.counted == nil
	}
	return page.IsJSONPath && page.Steps == len(p.steps)+len(p.json.Steps)
}

// IsStoredIn reports whether a page has the results of the path, as they are.
func (p *Path) IsStoredIn(page format.PathPage) bool {
	return p.endsAt(page) && (p.json == nil || page.Kind == shred.String)
}

// Zone returns a zone map of the path in a block, and whether it is known.
func (p *Path) Zone(page format.PathPage, which PathZone) (index.Zone, bool) {
	switch {
	case !p.endsAt(page):
		return index.Zone{}, false
	case which == ZoneOfValues && p.IsStoredIn(page),
		which == ZoneOfIntegers && page.Type.ID() == arrow.INT64,
		which == ZoneOfFloats && page.Type.ID() == arrow.FLOAT64:
		return page.Zone, true
	}
	return index.Zone{Rows: page.Zone.Rows, Nulls: page.Zone.Nulls}, which == ZoneOfValues
}

// Compute returns the path's column for the rows of b, from a column to which its first done steps have been applied.
// It leaves in from what it has decoded, for further paths.
func (p *Path) Compute(b *Batch, from *Column, done int) (Column, error) {
	source := &Batch{Ctx: b.Ctx, N: b.N, Rows: b.Rows, Cols: []Column{*from}}
	v, err := p.node(&ColNode{T: from.Typ}, done).Eval(source, nil)
	if err != nil {
		return Column{}, err
	}
	*from = source.Cols[0]
	if err := b.reservePath(v, from); err != nil {
		return Column{}, err
	}
	if p.json != nil && done < len(p.steps)+len(p.json.Steps) {
		copyTexts(v.Strs)
	}
	return Column{Vec: v}, nil
}

// copyTexts moves parts of documents into memory of their own. Otherwise each path would keep all documents alive.
func copyTexts(texts []string) {
	size := 0
	for _, text := range texts {
		size += len(text)
	}
	all := make([]byte, 0, size)
	for i, text := range texts {
		all = append(all, text...)
		texts[i] = ViewString(all[len(all)-len(text):])
	}
}

// FromTyped returns the path's column for a batch of n rows, given the open page of a JSON path that has a type.
func (p *Path) FromTyped(page format.PathPage, c *format.Column, n int) Column {
	if !p.endsAt(page) { // a string or a number has no parts
		return Column{Vec: Nulls(varchar, n).Expand()}
	}
	return Column{numbers: &jsonNumbers{Column{Enc: c, Typ: page.Type}, page.Kind, p.json.format}}
}

// jsonNumbers is a VARCHAR column whose values are stored as numbers.
type jsonNumbers struct {
	stored Column
	kind   shred.Kind
	format func(value string) string
}

// text returns the given rows as text.
func (j *jsonNumbers) text(rows []int32) *Vec {
	numbers := vecOfColumn(&j.stored, rows)
	out := &Vec{Typ: varchar, N: numbers.N, Valid: numbers.Valid, Strs: make([]string, numbers.N)}
	var text []byte
	for i := range out.Strs {
		start := len(text)
		switch {
		case numbers.Null(i):
		case j.kind == shred.Integer:
			text = strconv.AppendInt(text, numbers.Ints[i], 10)
			out.Strs[i] = ViewString(text[start:])
		default:
			text = j.kind.AppendFloat(text, numbers.Floats[i])
			out.Strs[i] = j.format(ViewString(text[start:]))
		}
	}
	return out
}

// fromNumbers computes the cast of a JSON path without its text. It returns nil unless the block has the path as
// numbers, and no value can fail or be rounded differently.
func (c *CastNode) fromNumbers(b *Batch) *Vec {
	col, isColumn := c.X.(*ColNode)
	if !isColumn || b.Cols[col.Slot].numbers == nil {
		return nil
	}
	numbers := b.Cols[col.Slot].numbers
	isExactly := c.T.ID() == arrow.FLOAT64 || (numbers.kind == shred.Integer && isExact(c.T))
	if !isExactly {
		return nil
	}

	x := vecOfColumn(&numbers.stored, b.Rows)
	out := &Vec{Typ: c.T, N: x.N, Valid: x.Valid}
	if !castNumbers(x, out) {
		return nil
	}
	return out
}

// numbersPred returns the index predicate of CAST(path) op k, for the blocks that have the path as numbers. It returns
// nil for another cast.
func (c *CastNode) numbersPred(op expr.Op, k *Vec) *index.Pred {
	col, isColumn := c.X.(*ColNode)
	isTextPath := isColumn && IsPathField(col.Field) && col.T.ID() == arrow.STRING
	if !isTextPath || k.Null(0) {
		return nil
	}

	var numbers Node = &ColNode{T: bigint, Field: col.Field - int32(ZoneOfIntegers)}
	switch {
	case c.T.ID() == arrow.FLOAT64:
		numbers = &ColNode{T: c.T, Field: col.Field - int32(ZoneOfFloats)}
	case !isExact(c.T):
		return nil
	case c.T.ID() != arrow.INT64:
		numbers = &CastNode{X: numbers, T: c.T, zone: c.zone}
	}
	return PredOf(compareConstant(op, numbers, k))
}
