package format

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/format/ivf"
	"github.com/tarnlake/tarn/index"
)

// indexCheck compares the indexes of one column with its rows. Indexes that
// depend on the rows alone are built again and compared byte by byte.
type indexCheck struct {
	values   *index.ValuesCheck
	lookup   *index.LookupBuilder
	text     *index.TextIndexBuilder
	vectors  []*ivf.Block   // as stored
	sections []sectionEntry // sections of the column
	next     int            // next block
	sizes    []Sizes        // nil if the segment has no such section
	scratch  index.Scratch
}

// newIndexCheck reads a column's indexes, verifies their structure, and returns a checker that compares them with the
// column's rows.
func (r *Reader) newIndexCheck(ctx context.Context, place int, m *columnMeta) (*indexCheck, error) {
	if err := r.checkSectionTypes(place, m); err != nil {
		return nil, err
	}

	c := &indexCheck{sections: m.sections}
	var err error
	c.sizes, err = r.sizes(ctx, place)
	if err != nil {
		return nil, err
	}
	c.vectors, err = r.vectorIndex(ctx, place)
	if err != nil {
		return nil, err
	}
	v, err := r.values(ctx, place)
	if err != nil {
		return nil, err
	}
	if v != nil {
		c.values, err = index.NewValuesCheck(v, r.field(place).Type)
		if err != nil {
			return nil, r.badIndex(place, sectionValues, err)
		}
	}

	if err := c.openLookup(ctx, r, place); err != nil {
		return nil, err
	}
	if err := c.openText(ctx, r, place); err != nil {
		return nil, r.badIndex(place, sectionTokens, err)
	}
	return c, nil
}

// checkSectionTypes verifies that a column's type allows its indexes and its dictionary.
func (r *Reader) checkSectionTypes(place int, m *columnMeta) error {
	t, _ := r.typeOf(place)
	for _, s := range m.sections {
		needsString := s.id == sectionTokens
		needsOrder := s.id >= sectionValues && s.id <= sectionTokens
		if (needsString && t.ID() != arrow.STRING) || (needsOrder && !index.Bounded(t)) {
			return r.badIndex(place, s.id, fmt.Errorf("a column of type %s cannot have this index", t))
		}
	}

	dictionary, err := r.dictionaryAt(place, m)
	if err != nil {
		return err
	}
	if dictionary != nil && !isText(t) {
		return r.badIndex(place, sectionDictionary, fmt.Errorf("a column of type %s cannot have a dictionary", t))
	}
	return nil
}

// openLookup verifies the structure of a column's Bloom filter and locator, if any, and prepares to rebuild them.
func (c *indexCheck) openLookup(ctx context.Context, r *Reader, place int) error {
	bloom, err := r.bloom(ctx, place)
	if err != nil {
		return r.badIndex(place, sectionBloom, err)
	}
	if bloom != nil {
		if err := bloom.Check(); err != nil {
			return r.badIndex(place, sectionBloom, err)
		}
	}

	locator, err := r.locator(ctx, place)
	if err != nil {
		return r.badIndex(place, sectionLocate, err)
	}
	if locator != nil {
		if err := locator.Check(); err != nil {
			return r.badIndex(place, sectionLocate, err)
		}
	}

	if bloom != nil || locator != nil {
		c.lookup = index.NewLookupBuilder()
	}
	return nil
}

// openText verifies the structure of a column's text index, if any, and prepares to rebuild it.
func (c *indexCheck) openText(ctx context.Context, r *Reader, place int) error {
	text, err := r.textIndex(ctx, place)
	if text == nil || err != nil {
		return err
	}
	c.text = index.NewTextIndexBuilder()
	return text.Check()
}

// add checks a column's next block against its indexes and stored export sizes. The check ends without an error if the
// blocks are not stored in order, which the format allows, because the indexes can only be rebuilt in order.
func (c *indexCheck) add(block int, a arrow.Array) error {
	if c.sizes != nil {
		if err := checkSizes(a, c.sizes[block]); err != nil {
			return err
		}
	}
	if c.vectors != nil && !c.vectors[block].Matches(vectorsOf(a)) {
		return errors.New("the vector index does not match the rows")
	}
	if block != c.next {
		c.values = nil
		c.lookup = nil
		c.text = nil
	}

	c.next++
	if c.lookup != nil && !c.lookup.Add(&c.scratch, a) {
		c.lookup = nil
	}
	if c.text != nil && !c.text.Add(a.(*array.String)) {
		c.text = nil
	}
	if c.values == nil {
		return nil
	}

	return c.values.Add(a)
}

// finish compares the indexes that were rebuilt from a column's rows with the stored indexes.
func (c *indexCheck) finish(r *Reader, place int) error {
	if c.values != nil {
		if err := c.values.Finish(); err != nil {
			return r.badIndex(place, sectionValues, err)
		}
	}

	want := map[sectionID][]byte{}
	if c.lookup != nil {
		want[sectionBloom], want[sectionLocate] = c.lookup.Finish()
	}
	if c.text != nil {
		b, err := c.text.Finish()
		if err != nil {
			return err
		}
		want[sectionTokens] = b
	}

	for _, s := range c.sections {
		if b := want[s.id]; b != nil {
			if err := r.checkSectionBytes(place, s, b); err != nil {
				return err
			}
		}
	}

	return nil
}

func (r *Reader) checkSectionBytes(place int, s sectionEntry, want []byte) error {
	got, err := indexBytes{r, s}.all()
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return r.badIndex(place, s.id, fmt.Errorf("the index does not match the rows"))
	}
	return nil
}
