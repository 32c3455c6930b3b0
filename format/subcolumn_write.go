package format

import (
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A block is written in two passes. The first encodes the page of each column, and splits the values of nested and JSON
// columns. The second encodes the pages of all subcolumns, so that even one JSON column uses all goroutines.

// columnTree holds the subcolumns of one column while a segment is written.
type columnTree struct {
	root subcolumnWriter    // has only the type and the children
	all  []*subcolumnWriter // each after its parent

	frequent       int // members for frequent keys and paths
	dictionaries   int
	dictionaryRoom int // bytes for each dictionary

	// Of the current block.
	pages []subcolumnPage
	held  []arrow.Array // released when the pages are written
}

// maxDictionaries limits the subcolumns of one column whose pages share a dictionary.
const maxDictionaries = 64

// subcolumnWriter is the state of one subcolumn.
type subcolumnWriter struct {
	key      subcolumnKey
	typ      arrow.DataType
	parent   *subcolumnWriter
	number   int // among the children of its parent
	children map[subcolumnKey]*subcolumnWriter

	meta       columnMeta
	memory     codec.Memory
	earlier    *subcolumnChoices    // may be nil
	dictionary *codec.SharedBuilder // may be nil
}

// subcolumnPage is a page that the second pass has to encode.
type subcolumnPage struct {
	of *subcolumnWriter
	// values builds the values late, so that only the pages that are being encoded take memory.
	values func() (arrow.Array, pageContent, error)
}

// subcolumnChoices are the encodings that a Writer chose for a subcolumn and those below it; see Choices.
type subcolumnChoices struct {
	memory   codec.Memory
	children map[subcolumnKey]*subcolumnChoices
}

func (s *subcolumnWriter) choices() *subcolumnChoices {
	c := &subcolumnChoices{s.memory, make(map[subcolumnKey]*subcolumnChoices, len(s.children))}
	for key, child := range s.children {
		c.children[key] = child.choices()
	}
	return c
}

// newTrees returns a tree for each nested or JSON column, and nil for other columns.
func newTrees(s *schema.Schema, earlier Choices) []*columnTree {
	trees := make([]*columnTree, len(s.Fields))
	count := 0
	for i, f := range s.Fields {
		if !hasSubcolumns(f.Type) {
			continue
		}
		count++
		trees[i] = &columnTree{root: subcolumnWriter{typ: f.Type}}
		if i < len(earlier.subcolumns) {
			trees[i].root.earlier = earlier.subcolumns[i]
		}
	}
	for _, tree := range trees {
		if tree != nil {
			tree.dictionaryRoom = dictionaryRoom / count / maxDictionaries
		}
	}
	return trees
}

// subcolumns returns all subcolumns so far. The tree may be nil.
func (t *columnTree) subcolumns() []*subcolumnWriter {
	if t == nil {
		return nil
	}
	return t.all
}

// child returns a subcolumn, which it adds on first use.
func (t *columnTree) child(parent *subcolumnWriter, key subcolumnKey) *subcolumnWriter {
	if known := parent.children[key]; known != nil {
		return known
	}

	s := &subcolumnWriter{key: key, typ: key.typeIn(parent.typ), parent: parent, number: len(parent.children)}
	if parent.earlier != nil && parent.earlier.children[key] != nil {
		s.earlier = parent.earlier.children[key]
		s.memory = s.earlier.memory.Clone()
	}
	if isText(s.typ) && t.dictionaries < maxDictionaries {
		t.dictionaries++
		s.dictionary = codec.NewSharedBuilder(t.dictionaryRoom)
	}

	if parent.children == nil {
		parent.children = map[subcolumnKey]*subcolumnWriter{}
	}
	parent.children[key] = s
	t.all = append(t.all, s)
	return s
}

// numbers returns the function that numbers the frequent keys or paths of a map or JSON column.
func (t *columnTree) numbers(parent *subcolumnWriter) shred.NumberFunc {
	return func(name string) (int, bool) {
		key := subcolumnKey{roleMember, name}
		if parent.children[key] == nil {
			if t.frequent == maxFrequent {
				return 0, false
			}
			t.frequent++
		}
		return t.child(parent, key).number, true
	}
}

// splitBlock notes the pages of the subcolumns for a block's values, which it retains until these are written. It
// returns the values of the column's own page.
func (t *columnTree) splitBlock(a arrow.Array) (own arrow.Array, _ pageContent, _ error) {
	a.Retain()
	t.held = append(t.held, a)
	return t.split(&t.root, a)
}

func (t *columnTree) split(s *subcolumnWriter, a arrow.Array) (own arrow.Array, _ pageContent, _ error) {
	switch values := a.(type) {
	case *array.Struct:
		return a, 0, t.splitStruct(s, values)
	case *array.Map:
		return a, 0, t.splitMap(s, values)
	case *array.List:
		elements, _, err := t.elementsOf(values)
		if err != nil {
			return nil, 0, err
		}
		return a, 0, t.add(s, valuesKey, elements)
	}

	if !schema.IsJSON(a.DataType()) {
		return a, 0, nil
	}
	return t.splitJSON(s, a)
}

// add notes the pages of a subcolumn and those below it.
func (t *columnTree) add(parent *subcolumnWriter, key subcolumnKey, a arrow.Array) error {
	if a.Len() == 0 {
		return nil
	}

	s := t.child(parent, key)
	own, content, err := t.split(s, a)
	if err != nil {
		return err
	}
	t.pages = append(t.pages, subcolumnPage{s, func() (arrow.Array, pageContent, error) { return own, content, nil }})
	return nil
}

func (t *columnTree) splitStruct(s *subcolumnWriter, a *array.Struct) error {
	for i, f := range a.DataType().(*arrow.StructType).Fields() {
		field, err := schema.FieldOf(memory.DefaultAllocator, a, i)
		if err != nil {
			return err
		}
		t.held = append(t.held, field)
		if err := t.add(s, subcolumnKey{roleMember, f.Name}, field); err != nil {
			return err
		}
	}
	return nil
}

func (t *columnTree) splitMap(s *subcolumnWriter, a *array.Map) error {
	entries, offsets, err := t.elementsOf(a)
	if err != nil {
		return err
	}
	keys := entries.(*array.Struct).Field(0)
	values := entries.(*array.Struct).Field(1)
	if entries.NullN() > 0 || keys.NullN() > 0 {
		return errors.New("a map has a null key or entry")
	}

	var frequent []shred.KeyValues
	var rest []int32
	if shred.CanSplit(a.DataType().(*arrow.MapType)) && schema.Bytes(entries) <= shred.MaxSplitBytes {
		frequent, rest = shred.SplitMaps(offsets, keys, t.numbers(s))
	}
	if err := t.add(s, keysKey, keys); err != nil {
		return err
	}
	if frequent == nil {
		return t.add(s, valuesKey, values)
	}

	addEntries := func(key subcolumnKey, entries func() []int32) {
		t.pages = append(t.pages, subcolumnPage{t.child(s, key), func() (arrow.Array, pageContent, error) {
			taken, err := schema.Take(memory.DefaultAllocator, values, entries())
			return taken, 0, err
		}})
	}
	for _, k := range frequent {
		addEntries(subcolumnKey{roleMember, k.Name}, k.Entries)
	}
	if len(rest) > 0 {
		addEntries(valuesKey, func() []int32 { return rest })
	}
	return nil
}

func (t *columnTree) splitJSON(s *subcolumnWriter, a arrow.Array) (own arrow.Array, _ pageContent, _ error) {
	documents := shred.SplitJSON(schema.Storage(a).(*array.String), t.numbers(s))
	if documents == nil {
		return a, 0, nil
	}

	for _, path := range documents.Paths {
		member := t.child(s, subcolumnKey{roleMember, path.Name})
		t.pages = append(t.pages, subcolumnPage{member, func() (arrow.Array, pageContent, error) {
			values, kind := path.Array()
			return values, pageContent(kind), nil
		}})
	}
	if documents.Rest != nil {
		if err := t.add(s, valuesKey, documents.Rest); err != nil {
			return nil, 0, err
		}
	}
	if documents.IsPartial {
		return documents.Skeletons, contentPartial, nil
	}
	return documents.Skeletons, contentSkeletons, nil
}

// elementsOf returns the elements of the lists or maps that are not null, and where those of each row start.
func (t *columnTree) elementsOf(a array.ListLike) (elements arrow.Array, offsets []int32, _ error) {
	offsets = make([]int32, a.Len()+1)
	var parts []arrow.Array // runs of adjacent elements
	var from, to int64
	for i := range a.Len() {
		offsets[i+1] = offsets[i]
		start, end := a.ValueOffsets(i)
		if a.IsNull(i) || start == end {
			continue
		}
		offsets[i+1] += int32(end - start)
		if start != to {
			if from < to {
				parts = append(parts, array.NewSlice(a.ListValues(), from, to))
			}
			from = start
		}
		to = end
	}

	parts = append(parts, array.NewSlice(a.ListValues(), from, to))
	t.held = append(t.held, parts...)
	elements, err := concatArrays(parts)
	return elements, offsets, err
}

// writeSubcolumns is the second pass over a block.
func (w *Writer) writeSubcolumns() error {
	var pages []subcolumnPage
	var fields []int // of each page
	for i, tree := range w.trees {
		if tree == nil {
			continue
		}
		defer release(tree.held)
		for _, p := range tree.pages {
			pages = append(pages, p)
			fields = append(fields, i)
		}
		tree.held = nil
		tree.pages = nil
	}
	if len(pages) == 0 {
		return nil
	}

	encode := func(state *encoderState, i int) (put func() error, _ error) {
		if err := w.encodeSubcolumn(state, pages[i]); err != nil {
			return nil, fmt.Errorf("column %q, rows from %d: %w", w.schema.Fields[fields[i]].Name, w.rows, err)
		}
		return func() error { return w.putEncoded(state, &pages[i].of.meta) }, nil
	}
	return encodeInOrder(len(pages), w.goroutines(w.pendingRows), w.opts.Profile, encode)
}

// encodeSubcolumn encodes a page into state's buffer, and adds its entry except for the offset.
func (w *Writer) encodeSubcolumn(state *encoderState, page subcolumnPage) error {
	values, content, err := page.values()
	if err != nil {
		return err
	}

	s := page.of
	state.encoder.Remember(&s.memory)
	if s.dictionary != nil && isText(values.DataType()) {
		state.encoder.Share(s.dictionary, w.pendingRows == BlockRows)
	}
	if err := putColumn(state.encoder, values); err != nil {
		return err
	}

	p := pageEntry{content: content, zone: index.Zone{Rows: int64(values.Len()), Nulls: int64(values.NullN())}}
	isJSONText := content.hasSkeletons() || (content == 0 && schema.IsJSON(s.parent.typ))
	if !isJSONText {
		p.zone = index.ZoneOf(values)
	}
	state.page, p.encodings = state.encoder.Page(state.page[:0])
	p.len = uint64(len(state.page))
	s.meta.padTo(BlocksOf(w.rows))
	s.meta.pages = append(s.meta.pages, p)
	return nil
}

// padTo adds entries for the blocks in which a subcolumn has no page.
func (m *columnMeta) padTo(blocks int) {
	m.pages = append(m.pages, make([]pageEntry, blocks-len(m.pages))...)
}

// putSubcolumnMetas writes the metas of all subcolumns, and returns the section that lists them.
func (w *Writer) putSubcolumnMetas(directory []directoryEntry) (section []byte) {
	next := len(directory)
	for place, column := range directory {
		tree := w.trees[column.position]
		if tree == nil {
			continue
		}
		places := map[*subcolumnWriter]int{&tree.root: place}
		for _, s := range tree.all {
			places[s] = next
			next++
			s.meta.padTo(BlocksOf(w.rows))
			written := w.out.put(s.meta.append(nil), partAlign)
			section = subcolumn{parent: places[s.parent], key: s.key, meta: written}.append(section)
		}
	}
	return section
}
