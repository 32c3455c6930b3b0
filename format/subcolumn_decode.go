package format

import (
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/internal/schema"
)

// treeDecoder decodes the page of a column, and those of its subcolumns, into one array. The pages need not be trusted.
// A column without a Reader has come from another process, and has no meta to compare with.
type treeDecoder struct {
	mem           memory.Allocator
	budget        int64 // bytes that it may still allocate
	verifiesZones bool
}

// decode decodes a column whose pages are read and verified.
func (c *Column) decode(mem memory.Allocator) (arrow.Array, error) {
	return c.decodeWith(treeDecoder{mem: mem})
}

func (c *Column) decodeWith(d treeDecoder) (a arrow.Array, err error) {
	d.budget = c.r.budget
	if !c.IsFramed() {
		a, err = d.array(columnReader.column, c, c.Rows())
		if err != nil {
			return nil, c.r.corruptPage(c.at, "%w", err)
		}
		return a, nil
	}

	a, err = c.r.decodeFramed(c.at, c.bytes)
	if err != nil {
		return nil, err
	}
	if err := d.verifyZone(c, a); err != nil {
		return nil, c.r.corruptPage(c.at, "%w", err)
	}
	return a, nil
}

func (d *treeDecoder) verifyZone(c *Column, a arrow.Array) error {
	if !d.verifiesZones {
		return nil
	}
	return verifyZone(c.at.zone, a)
}

func (d *treeDecoder) spend(bytes int64) error {
	if bytes > d.budget {
		return fmt.Errorf("page decodes to more than its memory budget: %w", ErrTooLarge)
	}
	d.budget -= bytes
	return nil
}

// array decodes a column of n rows. read decodes its own page.
func (d *treeDecoder) array(read readColumn, c *Column, n int) (arrow.Array, error) {
	data, err := d.page(read, c, n)
	if err != nil {
		return nil, err
	}
	if hasSubcolumns(c.typ) {
		own := data
		defer own.Release()
		data, err = d.withChildren(c, own)
		if err != nil {
			return nil, err
		}
	}

	defer data.Release()
	a := array.MakeFromData(data)
	if err := d.verifyZone(c, a); err != nil {
		a.Release()
		return nil, err
	}
	return a, nil
}

// page decodes a column's own page.
func (d *treeDecoder) page(read readColumn, c *Column, n int) (*array.Data, error) {
	decoder, err := codec.NewDecoder(c.bytes, d.budget)
	if err != nil {
		return nil, err
	}
	decoder.Share(c.shared)

	r := columnReader{decoder, d.mem}
	t := c.typ
	if c.at.content.hasSkeletons() {
		r.mem = Recycled
		t = arrow.BinaryTypes.Binary
	}
	data, err := read(r, t, n)
	if err != nil {
		return nil, err
	}
	d.budget = decoder.Left()
	if err := decoder.Done(); err != nil {
		return nil, err
	}
	if c.r == nil {
		return data, nil
	}
	return data, c.r.checkAgainstMeta(c.at, n, data.NullN(), decoder.Used())
}

// withChildren returns the whole data of a nested or JSON column, given that of its own page.
func (d *treeDecoder) withChildren(c *Column, own *array.Data) (*array.Data, error) {
	var children []arrow.Array
	var err error
	switch t := c.typ.(type) {
	case *arrow.StructType:
		children, err = d.fields(c, t, own.Len())
	case *arrow.ListType:
		children = make([]arrow.Array, 1)
		children[0], err = d.child(c, valuesKey, int(offsetsOf(own)[own.Len()]))
	case *arrow.MapType:
		children = make([]arrow.Array, 1)
		children[0], err = d.entries(c, t, offsetsOf(own))
	default:
		return d.documents(c, own)
	}
	if err != nil {
		return nil, err
	}

	defer release(children)
	return array.NewData(c.typ, own.Len(), own.Buffers(), dataOf(children), own.NullN(), 0), nil
}

func offsetsOf(lists *array.Data) []int32 { return wordsOf[int32](lists.Buffers()[1])[:lists.Len()+1] }

func dataOf(arrays []arrow.Array) []arrow.ArrayData {
	data := make([]arrow.ArrayData, len(arrays))
	for i, a := range arrays {
		data[i] = a.Data()
	}
	return data
}

// child decodes the subcolumn with a key, which has n rows.
func (d *treeDecoder) child(parent *Column, key subcolumnKey, n int) (arrow.Array, error) {
	at := slices.IndexFunc(parent.children, func(c *Column) bool { return c.key == key })
	if at >= 0 && !parent.children[at].isSkipped {
		return d.subcolumn(parent.children[at], n)
	}
	if at < 0 && n > 0 {
		return nil, fmt.Errorf("a subcolumn with the role %s has %d rows, but no page", key.role, n)
	}

	t := key.typeIn(parent.typ)
	if err := d.spend(schema.NullBytes(t, int64(n))); err != nil {
		return nil, err
	}
	return schema.UncheckedNulls(memory.DefaultAllocator, t, n), nil
}

func (d *treeDecoder) subcolumn(c *Column, n int) (arrow.Array, error) {
	a, err := d.array(columnReader.column, c, n)
	if err != nil {
		return nil, fmt.Errorf("subcolumn %d: %w", c.number, err)
	}
	return a, nil
}

// borrow makes the decoder allocate recycled memory, for arrays that are copied into the result. It returns the
// function that ends this.
func (d *treeDecoder) borrow() (end func()) {
	mem := d.mem
	d.mem = Recycled
	return func() { d.mem = mem }
}

func (d *treeDecoder) fields(c *Column, t *arrow.StructType, n int) (fields []arrow.Array, err error) {
	fields = make([]arrow.Array, t.NumFields())
	for i, f := range t.Fields() {
		fields[i], err = d.child(c, subcolumnKey{roleMember, f.Name}, n)
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// entries decodes the keys and values of maps.
func (d *treeDecoder) entries(c *Column, t *arrow.MapType, offsets []int32) (arrow.Array, error) {
	n := int(offsets[len(offsets)-1])
	keys, err := d.child(c, keysKey, n)
	if err != nil {
		return nil, err
	}
	defer keys.Release()
	if keys.NullN() > 0 {
		return nil, errors.New("a map key is null")
	}

	values, err := d.mapValues(c, offsets, keys)
	if err != nil {
		return nil, err
	}
	defer values.Release()

	data := array.NewData(t.Elem(), n, []*memory.Buffer{nil}, []arrow.ArrayData{keys.Data(), values.Data()}, 0, 0)
	defer data.Release()
	return array.MakeFromData(data), nil
}

func (d *treeDecoder) mapValues(c *Column, offsets []int32, keys arrow.Array) (arrow.Array, error) {
	if !slices.ContainsFunc(c.children, func(c *Column) bool { return c.key.role == roleMember }) {
		return d.child(c, valuesKey, keys.Len())
	}

	mem := d.mem
	defer d.borrow()()
	stored := shred.StoredMaps{Offsets: offsets, Keys: keys}
	restRows := 0
	for _, child := range c.children {
		if child.key == valuesKey {
			restRows = child.Rows()
		}
		if child.key.role != roleMember {
			continue
		}
		var values arrow.Array
		if !child.isSkipped {
			var err error
			values, err = d.subcolumn(child, len(offsets)-1)
			if err != nil {
				return nil, err
			}
			defer values.Release()
		}
		stored.Names = append(stored.Names, child.key.name)
		stored.Columns = append(stored.Columns, values)
	}

	rest, err := d.child(c, valuesKey, min(restRows, keys.Len()))
	if err != nil {
		return nil, err
	}
	defer rest.Release()
	stored.Rest = rest
	if err := d.spend(stored.MaxBytes()); err != nil {
		return nil, err
	}
	return stored.Join(mem)
}

// documents returns JSON documents, given the data of their own page.
func (d *treeDecoder) documents(c *Column, own *array.Data) (*array.Data, error) {
	if !c.at.content.hasSkeletons() {
		if len(c.children) > 0 {
			return nil, errors.New("documents that are stored as text have a subcolumn")
		}
		own.Retain()
		return own, nil
	}

	mem := d.mem
	defer d.borrow()()
	stored := shred.StoredDocuments{Skeletons: array.NewBinaryData(own), OnlyRest: true}
	defer stored.Skeletons.Release()
	for _, child := range c.children {
		if child.number > maxFrequent {
			return nil, fmt.Errorf("documents have %d subcolumns; the limit is %d", child.number, maxFrequent)
		}
		path := shred.StoredPath{Kind: shred.Kind(child.at.content), IsSkipped: child.isSkipped}
		if !child.isSkipped {
			var err error
			path.Values, err = d.subcolumn(child, own.Len())
			if err != nil {
				return nil, err
			}
			defer path.Values.Release()
		}

		if child.key == valuesKey {
			stored.Rest = path.Values.(*array.Binary)
			continue
		}
		for len(stored.Paths) <= child.number {
			stored.Paths = append(stored.Paths, shred.StoredPath{})
		}
		stored.Paths[child.number] = path
		stored.OnlyRest = stored.OnlyRest && child.isSkipped
	}

	stored.OnlyRest = stored.OnlyRest && len(stored.Paths) > 0
	if err := d.spend(stored.MaxBytes() + schema.NullBytes(c.typ, int64(own.Len()))); err != nil {
		return nil, err
	}
	return stored.Join(mem, c.typ)
}
