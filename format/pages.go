package format

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/codec"
)

// ErrTooLarge means that pages decode to more bytes than the caller's budget.
// They are not necessarily damaged.
var ErrTooLarge = codec.ErrTooLarge

// PageAbilities is the set of encodings that a client can decode with DecodePages when it receives encoded pages. Such
// a page must need nothing but its column's dictionary; check that before adding an encoding.
const PageAbilities = knownFeatures & (1<<(codec.Prefixed+1) - 1)

// Masks is a protocol feature bit, never stored in files. A receiver of encoded pages that sets it accepts a whole
// block together with a row selection bitmap (schema.Mask).
const Masks Features = 1 << 63

// Stored describes an encoded page's type, size and decoding requirements, as recorded in the column metadata.
type Stored struct {
	Type       arrow.DataType // type of the values
	Bytes      int64          // encoded size
	Dictionary int64          // size of the column's dictionary as stored; 0 if it has none
	Shares     bool           // the page refers to the dictionary
	Needs      Features       // features needed to decode the page
}

// Stored describes a column's page in a block, without reading the page. It returns an error if the field or the block
// does not exist.
func (r *Reader) Stored(ctx context.Context, fieldID int32, block int) (Stored, error) {
	places, err := r.placesInBlock([]int32{fieldID}, block)
	if err != nil {
		return Stored{}, err
	}

	metas, err := r.loadMetas(ctx, places)
	if err != nil {
		return Stored{}, err
	}

	p := metas[0].pages[block]
	out := Stored{Bytes: int64(p.len), Shares: p.encodings.Has(codec.Shared), Needs: Features(p.encodings)}
	out.Type, _ = r.typeOf(places[0])
	if d, ok := metas[0].dictionarySpan(); ok {
		out.Dictionary = int64(d.len)
	}
	if out.Shares { // only the trailer lists the encodings of the dictionary
		out.Needs |= r.trailer.required
	}

	return out, nil
}

// Pages returns a block's encoded pages, one for each given field, so that another process can decode them with
// DecodePages. Checksums are verified, but nothing is decoded. The bytes are shared with the cache; callers must not
// change them.
func (r *Reader) Pages(ctx context.Context, block int, fieldIDs []int32) ([][]byte, error) {
	columns := newColumns(len(fieldIDs))
	if err := r.readInto(ctx, columns, block, fieldIDs); err != nil {
		return nil, err
	}
	out := make([][]byte, len(columns))
	for i, c := range columns {
		if c.IsFramed() {
			return nil, fmt.Errorf("field %d has a framed page, which DecodePages cannot decode", fieldIDs[i])
		}
		out[i] = c.bytes
	}
	return out, nil
}

// Dictionaries returns the columns' encoded dictionaries, for OpenDictionaries in another process; nil for a column
// without a dictionary. It verifies checksums and bypasses the cache.
func (r *Reader) Dictionaries(ctx context.Context, fieldIDs []int32) ([][]byte, error) {
	places, err := r.places(fieldIDs)
	if err != nil {
		return nil, err
	}

	metas, err := r.loadMetas(ctx, places)
	if err != nil {
		return nil, err
	}

	var have []int
	var spans []fileSpan
	for i, m := range metas {
		if s, ok := m.dictionarySpan(); ok {
			have = append(have, i)
			spans = append(spans, s)
		}
	}

	read, err := fetch(ctx, r.file, spans)
	if err != nil {
		return nil, err
	}

	out := make([][]byte, len(fieldIDs))
	for k, i := range have {
		if err := spans[k].check(r.file, sectionDictionary.String(), read[k]); err != nil {
			return nil, err
		}
		out[i] = read[k]
	}

	return out, nil
}

// Dictionaries holds the decoded dictionaries of several columns. It is immutable and safe for concurrent use. A nil
// Dictionaries is empty.
type Dictionaries struct {
	columns []*codec.SharedTexts // nil where there is none
	bytes   int64
}

// OpenDictionaries opens the output of Reader.Dictionaries: one element for
// each column of s, empty for a column without a dictionary. It does not retain
// the bytes, which need not be trusted: the error wraps ErrCorrupt, or
// ErrTooLarge if the opened dictionaries take more than budget bytes.
func OpenDictionaries(s *arrow.Schema, stored [][]byte, budget int64) (*Dictionaries, error) {
	if len(stored) != s.NumFields() {
		return nil, fmt.Errorf("%w: %d dictionaries for %d columns", ErrCorrupt, len(stored), s.NumFields())
	}

	out := &Dictionaries{columns: make([]*codec.SharedTexts, len(stored))}
	for i, b := range stored {
		if len(b) == 0 {
			continue
		}
		f := s.Field(i)
		if !isText(f.Type) {
			return nil, fmt.Errorf("%w: column %s of type %s cannot have a dictionary", ErrCorrupt, f.Name, f.Type)
		}
		d, _, err := codec.OpenSharedTexts(b)
		if err != nil {
			return nil, fmt.Errorf("%w: dictionary of column %s: %v", ErrCorrupt, f.Name, err)
		}
		out.columns[i] = d
		out.bytes += int64(d.Bytes())
		if out.bytes > budget {
			return nil, fmt.Errorf("dictionaries of %d columns: %w", i+1, ErrTooLarge)
		}
	}

	return out, nil
}

// Bytes returns the memory use of the dictionaries.
func (d *Dictionaries) Bytes() int64 {
	if d == nil {
		return 0
	}
	return d.bytes
}

func (d *Dictionaries) forColumn(column int) *codec.SharedTexts {
	if d == nil || column >= len(d.columns) {
		return nil
	}
	return d.columns[column]
}

// DecodePages decodes one page for each column of s into a batch, allocated from mem. The caller releases the batch.
// shared holds the dictionaries of the columns. The pages need not be trusted: unless each decodes to rows values of
// the column's type, the error wraps ErrCorrupt, or ErrTooLarge if that would take more than budget bytes.
func DecodePages(
	mem memory.Allocator, s *arrow.Schema, rows int, pages [][]byte, shared *Dictionaries, budget int64,
) (arrow.RecordBatch, error) {
	return decodePages(columnReader.column, mem, s, rows, pages, shared, budget)
}

func decodePages(
	read readColumn,
	mem memory.Allocator,
	s *arrow.Schema,
	rows int,
	pages [][]byte,
	shared *Dictionaries,
	budget int64,
) (arrow.RecordBatch, error) {
	if rows < 0 || rows > BlockRows || len(pages) != s.NumFields() {
		return nil, fmt.Errorf("%w: invalid block: %d pages of %d rows for %d columns",
			ErrCorrupt, len(pages), rows, s.NumFields())
	}

	columns := make([]arrow.Array, 0, len(pages))
	defer func() {
		for _, c := range columns {
			c.Release()
		}
	}()
	for i, f := range s.Fields() {
		a, d, err := read.page(mem, pages[i], shared.forColumn(i), f.Type, rows, budget)
		switch {
		case errors.Is(err, ErrTooLarge):
			return nil, fmt.Errorf("page of column %s: %w", f.Name, err)
		case err != nil:
			return nil, fmt.Errorf("%w: page of column %s: %w", ErrCorrupt, f.Name, err)
		}
		columns = append(columns, a)
		budget = d.Left()
		if a.NullN() > 0 && !f.Nullable {
			return nil, fmt.Errorf("%w: non-nullable column %s has %d nulls", ErrCorrupt, f.Name, a.NullN())
		}
	}

	return array.NewRecordBatch(withTypesOf(columns, s), columns, int64(rows)), nil
}

// withTypesOf returns schema s, or a copy with the arrays' actual types if DecodeUnexpanded left an array
// dictionary-encoded or as 64-bit decimals.
func withTypesOf(columns []arrow.Array, s *arrow.Schema) *arrow.Schema {
	isUnexpanded := func(a arrow.Array) bool { return Expanded(a.DataType()).ID() != a.DataType().ID() }
	if !slices.ContainsFunc(columns, isUnexpanded) {
		return s
	}
	fields := s.Fields()
	for i, a := range columns {
		fields[i].Type = a.DataType()
	}
	return arrow.NewSchema(fields, nil)
}
