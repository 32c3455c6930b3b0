package format

import (
	"context"
	"fmt"
	"slices"
	"weak"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A column's dictionary is a section of its metadata. It holds the strings that the column's pages share (see
// codec.SharedTexts). Unlike an index, it is required to read the column.

// dictionaryRoom limits the total memory of all column dictionaries while a segment is written, in bytes.
const dictionaryRoom = 128 << 20

// newDictionaries returns a shared dictionary builder for each string or binary column, and nil for other columns.
func newDictionaries(s *schema.Schema) []*codec.SharedBuilder {
	out := make([]*codec.SharedBuilder, len(s.Fields))
	texts := 0
	for _, f := range s.Fields {
		if isText(f.Type) {
			texts++
		}
	}
	for i, f := range s.Fields {
		if isText(f.Type) {
			out[i] = codec.NewSharedBuilder(dictionaryRoom / texts)
		}
	}
	return out
}

func isText(t arrow.DataType) bool { return t.ID() == arrow.STRING || t.ID() == arrow.BINARY }

// putDictionaries writes all column dictionaries contiguously.
func (w *Writer) putDictionaries() {
	state := takeEncoderState(w.opts.Profile)
	defer encoderPools[w.opts.Profile].Put(state)
	for i, b := range w.dictionaries {
		isWritten := w.putDictionary(state, b, &w.metas[i])
		if c := w.indexes[i]; isWritten && c != nil && c.values != nil && b.Complete() {
			c.values.ShareKeys()
		}
		for _, s := range w.trees[i].subcolumns() {
			w.putDictionary(state, s.dictionary, &s.meta)
		}
	}
}

// putDictionary writes a dictionary as a section of m, unless it is nil or no page uses it.
func (w *Writer) putDictionary(state *encoderState, b *codec.SharedBuilder, m *columnMeta) (isWritten bool) {
	if b == nil {
		return false
	}
	bytes, used := state.encoder.AppendShared(nil, b)
	if len(bytes) == 0 {
		return false
	}
	w.used |= used
	written := w.out.put(bytes, partAlign)
	m.sections = append(m.sections, sectionEntry{id: sectionDictionary, flags: mustKnow, fileSpan: written})
	return true
}

// dictionarySpan returns the file range of the column's dictionary, and false if it has none.
func (m *columnMeta) dictionarySpan() (fileSpan, bool) {
	at := slices.IndexFunc(m.sections, func(s sectionEntry) bool { return s.id == sectionDictionary })
	if at < 0 {
		return fileSpan{}, false
	}
	return m.sections[at].fileSpan, true
}

// dictionaryAt returns the dictionary of the column at a position in the column directory, or nil if it has none.
func (r *Reader) dictionaryAt(place int, m *columnMeta) (*codec.SharedTexts, error) {
	s, ok := m.dictionarySpan()
	if !ok {
		return nil, nil
	}
	if d := r.knownDictionary(place, s); d != nil {
		return d, nil
	}

	b := make([]byte, s.len)
	if err := readFull(r.index, b, int64(s.off)); err != nil {
		return nil, err
	}
	return r.openDictionary(place, s, b)
}

// knownDictionary returns a column's shared dictionary if it is cached or still in use, and otherwise nil. This keeps a
// dictionary from being in memory twice.
func (r *Reader) knownDictionary(place int, s fileSpan) *codec.SharedTexts {
	if d, ok := r.cache.get(s.off).(*codec.SharedTexts); ok {
		return d
	}
	if used := r.dictionaries[place].Load(); used != nil {
		if d := used.Value(); d != nil {
			r.cache.put(s.off, d, d.Bytes())
			return d
		}
	}
	return nil
}

// openDictionary verifies, decodes and caches a column dictionary.
func (r *Reader) openDictionary(place int, s fileSpan, b []byte) (*codec.SharedTexts, error) {
	if err := s.check(r.file, sectionDictionary.String(), b); err != nil {
		return nil, err
	}

	d, used, err := codec.OpenSharedTexts(b)
	if err != nil {
		return nil, r.badIndex(place, sectionDictionary, err)
	}
	if undeclared := Features(used) &^ r.trailer.required; undeclared != 0 {
		err := fmt.Errorf("the dictionary uses encodings %v that the trailer does not declare", used.List())
		return nil, r.badIndex(place, sectionDictionary, err)
	}

	known := weak.Make(d)
	r.dictionaries[place].Store(&known)
	r.cache.put(s.off, d, d.Bytes())
	return d, nil
}

// shareDictionaries loads the dictionaries that the columns' pages refer to. Uncached dictionaries are read together,
// because they are adjacent in the file.
func (r *Reader) shareDictionaries(ctx context.Context, columns []*Column) error {
	var missing []*Column
	var spans []fileSpan
	for _, c := range columns {
		if !c.at.encodings.Has(codec.Shared) {
			continue
		}
		s, ok := r.metas[c.at.place].Load().dictionarySpan()
		if !ok {
			continue // the page needs no dictionary
		}
		c.shared = r.knownDictionary(c.at.place, s)
		if c.shared == nil {
			missing = append(missing, c)
			spans = append(spans, s)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	read, err := r.fetchApart(ctx, spans)
	if err != nil {
		return err
	}

	for i, c := range missing {
		c.shared = r.knownDictionary(c.at.place, spans[i])
		if c.shared != nil {
			continue // the column was requested twice
		}
		c.shared, err = r.openDictionary(c.at.place, spans[i], read[i])
		if err != nil {
			return err
		}
	}

	return nil
}

// keysOf returns a column's shared dictionary, or nil, as the key list for the column's distinct-value index
// (index.Values).
func (r *Reader) keysOf(place int, m *columnMeta) (index.Keys, error) {
	d, err := r.dictionaryAt(place, m)
	if d == nil {
		return nil, err
	}
	return d, nil
}
