package eval

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// A join to a small side with unique keys is an expression: it finds the row of the key, and reads a column of that
// row.
//
//	SELECT p.category FROM lines l JOIN products p ON p.id = l.product
//	SELECT p.category[product] FROM lines WHERE product IN p

// Join is the decoded small side of a join; see expr.Join. It is not safe for concurrent use, but the nodes that read
// it are.
type Join struct {
	names   []string
	columns []*Vec
	semi    bool
	index   *joinIndex
	payload map[string]*joinColumn // by name, built on first use
}

// DecodeJoins decodes the small sides of a query, which may be hostile. They take at most wire.DecodedLimit of their
// size. The error is fault.InvalidArgument, also if keys repeat that must be unique.
func DecodeJoins(all map[string]expr.Join) (map[string]*Join, error) {
	size := 0
	for _, j := range all {
		size += len(j.Rows)
	}
	left := allowance(wire.DecodedLimit(int64(size)))

	joins := map[string]*Join{}
	for name, j := range all {
		var err error
		joins[name], err = decodeJoin(j, &left)
		if err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "the small side %s: %w", name, err)
		}
	}
	return joins, nil
}

func decodeJoin(encoded expr.Join, left *allowance) (*Join, error) {
	const bytesPerValue = 16
	batch, err := wire.DecodeBatch(encoded.Rows, (*int64)(left))
	switch {
	case err != nil:
		return nil, err
	case encoded.Keys < 1 || encoded.Keys > int(batch.NumCols()):
		return nil, fmt.Errorf("%d keys in %d columns", encoded.Keys, batch.NumCols())
	}

	j := &Join{semi: encoded.Semi, payload: map[string]*joinColumn{}}
	for i, f := range batch.Schema().Fields() {
		if f.Type.ID() == arrow.NULL || FamilyOf(f.Type) == Opaque {
			return nil, fmt.Errorf("the node's engine cannot join a column of type %s", f.Type)
		}
		if err := left.take(batch.NumRows() * bytesPerValue); err != nil {
			return nil, err
		}
		v := VecOf(batch.Column(i))
		if widest(v) > maxJoinedString {
			return nil, fmt.Errorf("column %q has a value of more than %d KiB", f.Name, maxJoinedString>>10)
		}
		if transport.IsHugeint(f) && arrow.TypeEqual(f.Type, Hugeint) {
			v.Typ = Hugeint
		}
		j.names = append(j.names, f.Name)
		j.columns = append(j.columns, v)
	}

	j.index, err = newJoinIndex(j.columns[:encoded.Keys], left)
	if err == nil && j.index.duplicates && !j.semi {
		err = errors.New("its join keys are not unique")
	}
	return j, err
}

// maxJoinedString limits the bytes of a value in a small side, because each row of a block may get a copy.
const maxJoinedString = 64 << 10

// widest returns the length of the longest string in v.
func widest(v *Vec) (bytes int) {
	for _, s := range v.Strs {
		bytes = max(bytes, len(s))
	}
	return bytes
}

// JoinedBytes returns how many bytes of strings an expression may copy from small sides for one row.
func JoinedBytes(n Node) (bytes int64) {
	if l, ok := n.(*LookupNode); ok {
		return int64(l.column.widest)
	}
	for _, o := range Operands(n) {
		bytes += JoinedBytes(o)
	}
	return bytes
}

// allowance is the number of bytes that the small sides of a query may still take.
type allowance int64

// take accounts for memory before it is allocated.
func (a *allowance) take(bytes int64) error {
	*a -= allowance(bytes)
	if *a < 0 {
		return errors.New("it expands too much when decoded")
	}
	return nil
}

// probe binds the keys of a Lookup or Match.
func (b *Binder) probe(e *expr.Expr) (*Join, []Node, error) {
	j := b.Joins[e.Table]
	if j == nil || j.index.keys != len(e.Args) {
		return nil, nil, fault.Errorf(fault.InvalidArgument, "%s: the query has no join with these keys", e)
	}
	keys, err := b.operands(e.Args)
	if err != nil {
		return nil, nil, err
	}

	for i, key := range keys {
		x := key.Typ()
		y := j.columns[i].Typ
		if !sameType(x, y) && !(isSmallInteger(x) && isSmallInteger(y)) {
			return nil, nil, unsupported(e, "cannot join keys of the types %s and %s", TypeText(x), TypeText(y))
		}
	}
	return j, keys, nil
}

func isSmallInteger(t arrow.DataType) bool { return IsInteger(t) && PhysicalOf(t) == PhysicalInt }

// match binds the test whether a key has a row. A single key also prunes, by its range or by its values.
func (b *Binder) match(e *expr.Expr) (Node, error) {
	j, keys, err := b.probe(e)
	switch {
	case err != nil:
		return nil, err
	case len(keys) > 1:
	case j.index.set != nil && IsInteger(keys[0].Typ()):
		return b.among(&expr.Expr{Op: expr.Among, Args: e.Args, Keys: j.index.set})
	case len(j.index.rows) > 0 && len(j.index.rows) <= maxPruningKeys:
		in := newInNode(keys[0])
		for _, row := range j.index.rows {
			in.add(j.columns[0].Pick([]int32{row}))
		}
		return in, nil
	}
	return &matchNode{keys, j.index, j.columns[:len(keys)]}, nil
}

// matchNode is true if a key has a row in the small side, and null if a part of the key is null.
type matchNode struct {
	keys  []Node
	index *joinIndex
	sides []*Vec // the key columns of the small side
}

// WithKeyBounds returns a filter that keeps the same rows. Before each lookup in a hash table of join keys, it tests
// the ranges of the integer columns among them, which prunes blocks and works on encoded pages:
//
//	(host, ts) IN newest    becomes    ts >= '11:58' AND ts <= '12:00' AND (host, ts) IN newest
//
// The result may be false where the filter is null, so it must not be negated.
func WithKeyBounds(filter Node) Node {
	switch n := filter.(type) {
	case *AllNode:
		return &AllNode{Convert(n.Args, WithKeyBounds)}
	case *matchNode:
		var bounds []Node
		for i, key := range n.keys {
			bounds = append(bounds, keyBounds(key, n.sides[i], n.index.rows)...)
		}
		return &AllNode{append(bounds, n)}
	}
	return filter
}

// keyBounds returns conditions that hold if key equals one of the given rows of side.
func keyBounds(key Node, side *Vec, rows []int32) []Node {
	t := key.Typ()
	if _, isColumn := key.(*ColNode); !isColumn || PhysicalOf(t) != PhysicalInt || !sameType(t, side.Typ) {
		return nil
	}
	lo, hi := RangeOfInts(Gather(side.Ints, rows))
	if lo > hi {
		return nil
	}
	return []Node{&CmpNode{expr.Ge, key, intOf(lo, t)}, &CmpNode{expr.Le, key, intOf(hi, t)}}
}

func (m *matchNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (m *matchNode) Eval(b *Batch, live Bits) (*Vec, error) {
	found, valid, err := m.index.probe(m.keys, b, live)
	if err != nil {
		return nil, err
	}
	return boolVec(b.N, Fill(b.N, func(i int) bool { return found[i] != m.index.missing() }), valid), nil
}

// lookup binds a column of the small side.
func (b *Binder) lookup(e *expr.Expr) (Node, error) {
	j, keys, err := b.probe(e)
	if err != nil {
		return nil, err
	}
	i := slices.Index(j.names, e.Name)
	if i < 0 || j.semi {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: the join has no such column", e)
	}
	if j.payload[e.Name] == nil {
		j.payload[e.Name] = newJoinColumn(j.columns[i].Pick(j.index.rows))
	}
	return &LookupNode{keys, j.index, j.payload[e.Name]}, nil
}

// joinColumn is a column of the small side, by key number.
type joinColumn struct {
	values   *Vec
	widest   int  // bytes of the longest string
	withNull *Vec // also has a null for missing keys

	encoded func() (codes *joinColumn, dictionary *Vec) // see LookupNode.Encoded
}

// maxJoinDictionary is the number of distinct values up to which a joined column is grouped by its codes.
const maxJoinDictionary = 1 << 15

func newJoinColumn(values *Vec) *joinColumn {
	values.addNarrow()
	if values.Valid != nil && values.Valid.Count() == values.N {
		values.Valid = nil
	}
	c := &joinColumn{values: values, widest: widest(values), withNull: Nulls(values.Typ, 1).Expand()}
	if values.N > 0 {
		rows := make([]int32, values.N+1)
		for i := range values.N {
			rows[i] = int32(i)
		}
		c.withNull = values.Pick(rows)
		c.withNull.Valid = Fill(len(rows), func(i int) bool { return i < values.N && !values.Null(i) })
	}
	if c.withNull.Bools != nil {
		c.withNull.Bools = Intersect(c.withNull.Valid, c.withNull.Bools)
	}

	c.encoded = sync.OnceValues(c.encode)
	return c
}

// encode returns the column as codes of a dictionary, or nil if it has many distinct values.
func (c *joinColumn) encode() (*joinColumn, *Vec) {
	var distinct VecKeys
	var first []int32
	codes := make([]int32, c.withNull.N)
	all := &Batch{N: len(codes), Cols: []Column{{Vec: c.withNull}}}
	done := 0
	for part := range all.Chunks(maxJoinDictionary + 1) {
		distinct.Number(codes[done:][:part.N], part.Cols[0].Vec, func(row int) {
			first = append(first, int32(done+row))
		})
		done += part.N
		if len(first) > maxJoinDictionary {
			return nil, nil
		}
	}
	v := &Vec{Typ: integer, N: len(codes), Ints: widen(codes)}
	return &joinColumn{values: v, withNull: v}, c.withNull.Pick(first)
}

// LookupNode reads a column of the small side of a join. It is null if the key has no row.
type LookupNode struct {
	Keys   []Node
	index  *joinIndex
	column *joinColumn
}

// Typ implements Node.
func (l *LookupNode) Typ() arrow.DataType { return l.column.values.Typ }

// Eval implements Node.
func (l *LookupNode) Eval(b *Batch, live Bits) (*Vec, error) {
	found, _, err := l.index.probe(l.Keys, b, live)
	switch {
	case err != nil:
		return nil, err
	case slices.Contains(found, l.index.missing()):
		return l.column.withNull.Pick(found), nil
	}
	return l.column.values.Pick(found), nil
}

// HasLookup reports whether an expression reads a column of a small side.
func HasLookup(n Node) bool {
	_, is := n.(*LookupNode)
	return is || slices.ContainsFunc(Operands(n), HasLookup)
}

// Encoded returns a node that computes the index of each value in a dictionary, which has the distinct values and a
// null. Both are nil if there are many distinct values.
func (l *LookupNode) Encoded() (codes Node, dictionary *Vec) {
	column, dictionary := l.column.encoded()
	if column == nil {
		return nil, nil
	}
	return &LookupNode{l.Keys, l.index, column}, dictionary
}
