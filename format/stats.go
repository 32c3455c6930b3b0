package format

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/internal/schema"
)

// ColumnStats describes how a segment stores a column or a subcolumn.
type ColumnStats struct {
	FieldID   int32
	Name      string         // of a subcolumn, as in device.os, tags[] or attrs['pod']
	Type      arrow.DataType // of a JSON path, the one that all its pages have, or else JSON
	Rows      int64
	Nulls     int64
	Pages     int
	Bytes     int64                  // total size of its pages
	Encodings map[codec.Encoding]int // number of pages that use each encoding
	Indexes   []IndexStats
}

// IndexStats describes an index of a column.
type IndexStats struct {
	Name  string // values, bloom, locate, tokens, dictionary
	Bytes int64
	Holds string // human-readable description of the contents
}

// Stats describes every column, in schema order, and after each its subcolumns. It reads all column metadata and parts
// of the indexes, but no data page.
func (r *Reader) Stats() ([]ColumnStats, error) {
	metas, err := r.loadMetas(context.Background(), r.allPlaces())
	if err != nil {
		return nil, err
	}

	var out []ColumnStats
	for _, f := range r.Schema().Fields {
		column, _ := r.columns.find(f.ID)
		for _, place := range r.subtree(column) {
			s := statsOf(metas[place])
			s.FieldID = f.ID
			s.Name = r.label(place)
			s.Type, _ = r.typeOf(place)
			if sub := r.subcolumnAt(place); sub != nil && sub.isPath {
				s.Type = typeOfPath(metas[place])
			}
			s.Indexes, err = r.indexStats(place, metas[place])
			if err != nil {
				return nil, err
			}
			out = append(out, s)
		}
	}

	return out, nil
}

// typeOfPath returns the type that a JSON path has in all blocks, or JSON if it has none.
func typeOfPath(m *columnMeta) (t arrow.DataType) {
	for _, p := range m.pages {
		if !p.exists() {
			continue
		}
		kind := shred.Kind(p.content)
		if kind == shred.Text || (t != nil && t.ID() != kind.Type().ID()) {
			return schema.JSON
		}
		t = kind.Type()
	}
	if t == nil {
		return schema.JSON
	}
	return t
}

func statsOf(m *columnMeta) ColumnStats {
	s := ColumnStats{Bytes: m.bytes(), Encodings: map[codec.Encoding]int{}}
	for _, p := range m.pages {
		if p.exists() {
			s.Pages++
		}
		s.Rows += p.zone.Rows
		s.Nulls += p.zone.Nulls
		for _, e := range p.encodings.List() {
			s.Encodings[e]++
		}
	}
	return s
}

func (r *Reader) indexStats(place int, m *columnMeta) (out []IndexStats, err error) {
	for _, s := range m.sections {
		if s.id == sectionSizes {
			continue
		}
		x := IndexStats{Name: s.id.String(), Bytes: int64(s.len)}
		x.Holds, err = r.describeIndex(place, s.id)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

// describeIndex returns a human-readable summary of an index's contents, such as "120 tokens", or "" for an unknown
// index kind.
func (r *Reader) describeIndex(place int, id sectionID) (string, error) {
	ctx := context.Background()
	switch id {
	case sectionValues:
		v, err := r.values(ctx, place)
		if v == nil || err != nil {
			return "", err
		}
		listed, bytes := v.Listed()
		return fmt.Sprintf("%d values, the rows of %d in %d bytes", v.Len(), listed, bytes), nil
	case sectionLocate:
		l, err := r.locator(ctx, place)
		if l == nil || err != nil {
			return "", err
		}
		return fmt.Sprintf("%d rows", l.Entries()), nil
	case sectionTokens:
		x, err := r.textIndex(ctx, place)
		if x == nil || err != nil {
			return "", err
		}
		return fmt.Sprintf("%d tokens", x.Terms()), nil
	case sectionVectors:
		blocks, err := r.vectorIndex(ctx, place)
		lists := 0
		for _, b := range blocks {
			lists += b.Lists()
		}
		return fmt.Sprintf("%d lists", lists), err
	case sectionDictionary:
		d, err := r.dictionaryAt(place, r.metas[place].Load())
		if d == nil || err != nil {
			return "", err
		}
		return fmt.Sprintf("%d values of %d bytes", d.Len(), d.TextBytes()), nil
	}

	return "", nil
}

// allPlaces returns the place of every column and subcolumn: 0 to n-1.
func (r *Reader) allPlaces() []int {
	places := make([]int, len(r.metas))
	for i := range places {
		places[i] = i
	}
	return places
}
