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
	values  *index.ValuesCheck
	lookup  *index.LookupBuilder
	text    *index.TextIndexBuilder
	vectors []*ivf.Block // as stored
	columns []section    // sections of the column
	next    int          // next block
	sizes   []Sizes      // nil if the segment has no such section
	scratch index.Scratch
}

// newIndexCheck reads a column's indexes, verifies their structure, and returns a checker that compares them with the
// column's rows.
func (r *Reader) newIndexCheck(ctx context.Context, place int, m *meta) (*indexCheck, error) {
	f := r.field(place)
	c := &indexCheck{columns: m.sections}
	for _, s := range m.sections {
		if (s.id == sectionTokens && f.Type.ID() != arrow.STRING) ||
			(s.id >= sectionValues && s.id <= sectionTokens && !index.Bounded(f.Type)) {
			return nil, r.badIndex(place, s.id, fmt.Errorf("a column of type %s cannot have this index", f.Type))
		}
	}
	if d, err := r.dictionaryAt(place, m); err != nil {
		return nil, err
	} else if d != nil && !isText(f.Type) {
		return nil, r.badIndex(
			place, sectionDictionary, fmt.Errorf("a column of type %s cannot have a dictionary", f.Type),
		)
	}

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
		c.values, err = index.NewValuesCheck(v, f.Type)
		if err != nil {
			return nil, r.badIndex(place, sectionValues, err)
		}
	}

	bloom, err := r.bloom(ctx, place)
	if err == nil && bloom != nil {
		err = bloom.Check()
		c.lookup = index.NewLookupBuilder()
	}
	if err != nil {
		return nil, r.badIndex(place, sectionBloom, err)
	}

	locator, err := r.locator(ctx, place)
	if err == nil && locator != nil {
		err = locator.Check()
		c.lookup = index.NewLookupBuilder()
	}
	if err != nil {
		return nil, r.badIndex(place, sectionLocate, err)
	}

	text, err := r.text(ctx, place)
	if err == nil && text != nil {
		err = text.Check()
		c.text = index.NewTextIndexBuilder()
	}
	if err != nil {
		return nil, r.badIndex(place, sectionTokens, err)
	}

	return c, nil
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

	for _, s := range c.columns {
		if b := want[s.id]; b != nil {
			if err := r.sameBytes(place, s, b); err != nil {
				return err
			}
		}
	}

	return nil
}

func (r *Reader) sameBytes(place int, s section, want []byte) error {
	got, err := indexBytes{r, s}.all()
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return r.badIndex(place, s.id, fmt.Errorf("the index does not match the rows"))
	}
	return nil
}
