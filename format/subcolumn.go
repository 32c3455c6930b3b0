package format

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A nested or JSON column is a tree of subcolumns. Each has its own meta, pages and zone maps:
//
//	type     its own page        its subcolumns
//	struct   validity            a member for each field, which is null wherever the struct is
//	list     validity, lengths   values: the elements
//	map      validity, lengths   keys; a member for each frequent key; values: those of all other keys
//	json     skeletons           a member for each frequent path; values: the rare members
//
// A member has a row for each row of its parent. A subcolumn has no page in a block where it has no rows, or where its
// key or path is not frequent. See package shred and docs/internals/encodings.md#nested-data-and-json.

// subcolumnRole says which part of its parent a subcolumn is. The numbers are stored in files and never change.
type subcolumnRole uint32

const (
	roleMember subcolumnRole = 1
	roleValues subcolumnRole = 2
	roleKeys   subcolumnRole = 3
)

func (r subcolumnRole) String() string {
	return map[subcolumnRole]string{roleMember: "member", roleValues: "values", roleKeys: "keys"}[r]
}

// subcolumnKey identifies a subcolumn among those of its parent.
type subcolumnKey struct {
	role subcolumnRole
	name string // of a member: the name of the field, the map's key (see index.AppendKey), or a shred.PathName
}

var (
	valuesKey = subcolumnKey{role: roleValues}
	keysKey   = subcolumnKey{role: roleKeys}
)

// maxFrequent limits the members for frequent keys and paths of one column in a segment.
const maxFrequent = 512

func hasSubcolumns(t arrow.DataType) bool { return arrow.IsNested(t.ID()) || schema.IsJSON(t) }

// typeIn returns the type of a subcolumn, or nil if a parent of the given type cannot have it. The type of a JSON path
// varies from block to block; see pageContent.
func (k subcolumnKey) typeIn(parent arrow.DataType) arrow.DataType {
	switch t := parent.(type) {
	case *arrow.StructType:
		if i, ok := t.FieldIdx(k.name); ok && k.role == roleMember {
			return t.Field(i).Type
		}
	case *arrow.ListType:
		if k == valuesKey {
			return t.Elem()
		}
	case *arrow.MapType:
		if k == keysKey {
			return t.KeyType()
		}
		if k == valuesKey || (k.role == roleMember && shred.CanSplit(t)) {
			return t.ItemType()
		}
	case *schema.JSONType:
		if k == valuesKey {
			return arrow.BinaryTypes.Binary
		}
		if k.role == roleMember && k.name != "" {
			return arrow.BinaryTypes.String
		}
	}
	return nil
}

// isPathIn reports whether a subcolumn is a frequent path of JSON documents.
func (k subcolumnKey) isPathIn(parent arrow.DataType) bool {
	return k.role == roleMember && schema.IsJSON(parent)
}

// typeOfPage returns the type of the values that a page of a column of type t stands for.
func (c pageContent) typeOfPage(t arrow.DataType) arrow.DataType {
	if c == 0 || c.hasSkeletons() {
		return t
	}
	return shred.Kind(c).Type()
}

func (c pageContent) hasSkeletons() bool { return c == contentSkeletons || c == contentPartial }

// fits reports whether a page of a column of type t, or of a JSON path, can have this content.
func (c pageContent) fits(t arrow.DataType, isPath bool) bool {
	return c == 0 || (isPath && shred.Kind(c) <= shred.Float) || (c.hasSkeletons() && schema.IsJSON(t))
}

// subcolumn is an entry of the section that lists a segment's subcolumns. Each comes after its parent.
//
//	0  4  place of the parent     4  4  role
//	8  8  meta offset     16  8  meta length     24  8  meta xxh3     32  …  name, a text
type subcolumn struct {
	parent int
	key    subcolumnKey
	meta   fileSpan

	typ    arrow.DataType
	isPath bool
}

func (s subcolumn) append(b []byte) []byte {
	b = le.AppendUint32(b, uint32(s.parent))
	b = le.AppendUint32(b, uint32(s.key.role))
	b = le.AppendUint64(b, s.meta.off)
	b = le.AppendUint64(b, s.meta.len)
	b = le.AppendUint64(b, s.meta.sum)
	return appendText(b, s.key.name)
}

func (r *Reader) parseSubcolumns(b []byte) error {
	r.children = map[int][]int{}
	type identity struct {
		parent int
		key    subcolumnKey
	}
	seen := map[identity]bool{}

	for c := (byteCursor{b: b}); len(c.b) > 0; {
		place := r.columns.len() + len(r.subcolumns)
		s := subcolumn{parent: int(c.u32())}
		s.key.role = subcolumnRole(c.u32())
		s.meta = fileSpan{off: c.u64(), len: c.u64(), sum: c.u64()}
		s.key.name = c.text()
		if c.err != nil {
			return c.err
		}
		if s.parent >= place {
			return fmt.Errorf("subcolumn %d comes before its parent %d", place, s.parent)
		}

		parent, _ := r.typeOf(s.parent)
		s.typ = s.key.typeIn(parent)
		s.isPath = s.key.isPathIn(parent)
		if s.typ == nil || seen[identity{s.parent, s.key}] {
			return fmt.Errorf("subcolumn %d does not fit its parent of type %s, or occurs twice", place, parent)
		}
		if err := s.meta.checkWithin(r.trailer.footer.off); err != nil {
			return fmt.Errorf("meta of subcolumn %d: %w", place, err)
		}
		seen[identity{s.parent, s.key}] = true
		r.subcolumns = append(r.subcolumns, s)
		r.children[s.parent] = append(r.children[s.parent], place)
	}
	return nil
}

// subcolumnAt returns the subcolumn at a place, or nil for a column.
func (r *Reader) subcolumnAt(place int) *subcolumn {
	if place < r.columns.len() {
		return nil
	}
	return &r.subcolumns[place-r.columns.len()]
}

// subtree returns a place, and then the places of all subcolumns below it.
func (r *Reader) subtree(place int) []int {
	places := []int{place}
	for _, child := range r.children[place] {
		places = append(places, r.subtree(child)...)
	}
	return places
}

// checkPagesFit compares the page entries of a meta with what the column at a place can have.
func (r *Reader) checkPagesFit(place int, m *columnMeta) error {
	t, _ := r.typeOf(place)
	s := r.subcolumnAt(place)
	for block, p := range m.pages {
		switch {
		case s == nil && p.zone.Rows != int64(r.BlockRows(block)):
			return fmt.Errorf("page has %d rows, expected %d", p.zone.Rows, r.BlockRows(block))
		case s != nil && p.isFramed():
			return fmt.Errorf("the page of a subcolumn is framed")
		case !p.content.fits(t, s != nil && s.isPath):
			return fmt.Errorf("a page of type %s cannot have the content %d", t, p.content)
		}
	}
	return nil
}

// label returns a name for people, such as device.os, tags[], attrs['pod'] or doc.user.id. It may show data, so errors
// do not have it.
func (r *Reader) label(place int) string {
	s := r.subcolumnAt(place)
	if s == nil {
		return r.field(place).Name
	}

	parent := r.label(s.parent)
	t, _ := r.typeOf(s.parent)
	m, isMap := t.(*arrow.MapType)
	switch {
	case s.key == keysKey:
		return parent + "[keys]"
	case s.key == valuesKey && isMap:
		return parent + "[values]"
	case s.key == valuesKey && schema.IsJSON(t):
		return parent + "[rest]"
	case s.key == valuesKey:
		return parent + "[]"
	case s.isPath:
		for key := range shred.PathKeys(s.key.name) {
			parent += memberLabel(key)
		}
		return parent
	case !isMap:
		return parent + memberLabel(s.key.name)
	case m.KeyType().ID() == arrow.STRING:
		return fmt.Sprintf("%s['%s']", parent, s.key.name)
	}
	return fmt.Sprintf("%s[0x%x]", parent, s.key.name)
}

// memberLabel returns a dot and a key, with quotes if the key could be taken for several steps.
func memberLabel(key string) string {
	if key == "" || strings.ContainsAny(key, `.["`) {
		return "." + strconv.Quote(key)
	}
	return "." + key
}

// Path leads from a column to a part of its values. Each step is the name of a struct's field, the key of a map (see
// index.AppendKey), any text for an element of a list, or the key of a JSON object. A path must end where it would
// enter a JSON array.
type Path []string

// PathPage describes the page that is nearest to the end of a path in one block, among those with a row for each row of
// the block.
type PathPage struct {
	Steps int            // of the path that lead to it; the others apply to its values
	Type  arrow.DataType // of its values
	Zone  index.Zone     // callers must not change its bounds

	// IsJSONPath means that the values are parts of JSON documents, and Kind says how they are stored. A JSON null is a
	// null.
	IsJSONPath bool
	Kind       shred.Kind

	at pageRef
}

// TypeOf returns the type with which a column was written, or nil if the segment lacks it.
func (r *Reader) TypeOf(fieldID int32) arrow.DataType {
	place, ok := r.columns.find(fieldID)
	if !ok {
		return nil
	}
	t, _ := r.typeOf(place)
	return t
}

// FindPath returns the page for a path of a column in a block. It reads only metas. It returns an error if the field or
// the block does not exist.
func (r *Reader) FindPath(ctx context.Context, fieldID int32, block int, path Path) (PathPage, error) {
	if err := r.ensureMetas(ctx, block, []int32{fieldID}); err != nil {
		return PathPage{}, err
	}

	place, _ := r.columns.find(fieldID)
	found := PathPage{at: r.pageAt(place, block)}
	for found.Steps < len(path) {
		member, steps, err := r.findMember(ctx, found.at, path[found.Steps:])
		if err != nil {
			return PathPage{}, err
		}
		if steps == 0 {
			break
		}
		found.at = member
		found.Steps += steps
	}

	t, _ := r.typeOf(found.at.place)
	found.Type = found.at.content.typeOfPage(t)
	found.Zone = found.at.zone
	if s := r.subcolumnAt(found.at.place); s != nil && s.isPath {
		found.IsJSONPath = true
		found.Kind = shred.Kind(found.at.content)
	}
	return found, nil
}

// findMember returns the page of the member that has all values for the first steps of a path, and the number of these
// steps, which is 0 if there is none.
func (r *Reader) findMember(ctx context.Context, parent pageRef, path Path) (member pageRef, steps int, _ error) {
	if parent.content == contentPartial {
		return pageRef{}, 0, nil
	}

	jsonName := shred.PathName(path...)
	for _, place := range r.children[parent.place] {
		s := r.subcolumnAt(place)
		steps = 1
		if s.isPath && strings.HasPrefix(jsonName, s.key.name) {
			steps = len(slices.Collect(shred.PathKeys(s.key.name)))
		} else if s.isPath || s.key != (subcolumnKey{roleMember, path[0]}) {
			continue
		}

		if _, err := r.loadMetas(ctx, []int{place}); err != nil {
			return pageRef{}, 0, err
		}
		member = r.pageAt(place, parent.block)
		if member.exists() && member.zone.Rows != parent.zone.Rows {
			return pageRef{}, 0, r.corruptPage(member, "%d rows, expected %d", member.zone.Rows, parent.zone.Rows)
		}
		if member.exists() {
			return member, steps, nil
		}
	}
	return pageRef{}, 0, nil
}

// ReadPath reads a result of FindPath for the same path into c, like ReadInto. If the page has subcolumns, only those
// on the path are read, and all other parts of its values are null or missing.
func (r *Reader) ReadPath(ctx context.Context, c *Column, found PathPage, path Path) error {
	if err := r.setColumn(ctx, c, found.at.place, found.at.block, path[found.Steps:]); err != nil {
		return err
	}
	return r.read(ctx, withSubcolumns([]*Column{c}))
}

// IsFramed is like Column.IsFramed.
func (p PathPage) IsFramed() bool { return p.at.isFramed() }

// ReadLengths returns the validity and the offsets of the lists or maps in a page that is not framed, without their
// elements, and the stored size of the page.
func (r *Reader) ReadLengths(ctx context.Context, found PathPage) (_ arrow.ArrayData, storedBytes int64, _ error) {
	c := &Column{r: r, at: found.at, typ: found.Type}
	if err := r.read(ctx, []*Column{c}); err != nil {
		return nil, 0, err
	}
	d := treeDecoder{mem: memory.DefaultAllocator, budget: r.budget}
	lists, err := d.page(columnReader.column, c, c.Rows())
	if err != nil {
		return nil, 0, r.corruptPage(c.at, "%w", err)
	}
	return lists, c.StoredBytes(), nil
}

// pageAt returns a page of the column at a place, whose meta must be loaded.
func (r *Reader) pageAt(place, block int) pageRef {
	return pageRef{place, block, r.metas[place].Load().pages[block]}
}

// setColumn sets c to a page of the column at a place, whose meta must be loaded, and to the pages of its subcolumns.
// It skips those that a path does not need.
func (r *Reader) setColumn(ctx context.Context, c *Column, place, block int, path Path) error {
	*c = Column{r: r, at: r.pageAt(place, block)}
	t, _ := r.typeOf(place)
	c.typ = c.at.content.typeOfPage(t)
	places := r.children[place]
	if len(places) == 0 {
		return nil
	}
	if _, err := r.loadMetas(ctx, places); err != nil {
		return err
	}

	jsonName := shred.PathName(path...)
	for number, place := range places {
		if page := r.pageAt(place, block); !page.exists() {
			continue
		}
		s := r.subcolumnAt(place)
		child := &Column{}
		c.children = append(c.children, child)
		if !s.isOnPath(path, jsonName) {
			*child = Column{key: s.key, number: number, isSkipped: true}
			continue
		}

		var below Path
		if len(path) > 0 && s.key != keysKey {
			below = path[1:]
		}
		if err := r.setColumn(ctx, child, place, block, below); err != nil {
			return err
		}
		child.key = s.key
		child.number = number
	}
	return nil
}

// isOnPath reports whether a path from the parent needs the subcolumn. jsonName is the path's shred.PathName.
func (s *subcolumn) isOnPath(path Path, jsonName string) bool {
	if s.isPath {
		return shred.IsOnPath(s.key.name, jsonName)
	}
	return len(path) == 0 || s.key.role != roleMember || s.key.name == path[0]
}

// withSubcolumns returns columns and all their subcolumns that are to be read.
func withSubcolumns(columns []*Column) []*Column {
	all := slices.Clip(columns)
	for i := 0; i < len(all); i++ {
		for _, child := range all[i].children {
			if !child.isSkipped {
				all = append(all, child)
			}
		}
	}
	return all
}
