package format

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// CloseAsSuccessor is Close for a segment with the columns of all, of which the Writer has only some. It copies the
// others from base, which must have them for the same rows: their pages, dictionaries and indexes stay as they are.
func (w *Writer) CloseAsSuccessor(ctx context.Context, base *Reader, all *schema.Schema) (Summary, error) {
	if w.err == nil {
		w.err = w.finishColumns()
	}
	if w.err == nil {
		w.err = w.copyColumns(ctx, base, all)
	}
	return w.finishFile()
}

// copyColumns copies the columns that the Writer lacks, and then gives it the schema all.
func (w *Writer) copyColumns(ctx context.Context, base *Reader, all *schema.Schema) error {
	if w.rows != base.Rows() {
		return fmt.Errorf("the successor of a segment with %d rows has %d", base.Rows(), w.rows)
	}
	stored, err := base.loadMetas(ctx, base.allPlaces())
	if err != nil {
		return err
	}

	metas := make([]columnMeta, len(all.Fields))
	trees := make([]*columnTree, len(all.Fields))
	sizes := make([][]Sizes, len(all.Fields))
	copies := map[int]*columnMeta{} // by the place in base
	for i, f := range all.Fields {
		if own := w.schema.ByID(f.ID); own >= 0 {
			metas[i] = w.metas[own]
			trees[i] = w.trees[own]
			sizes[i] = w.sizes[own]
			continue
		}
		place, exists := base.columns.find(f.ID)
		if !exists || !arrow.TypeEqual(base.field(place).Type, f.Type) {
			return fmt.Errorf("column %q is missing from a segment, or has another type", f.Name)
		}
		sizes[i], err = base.sizes(ctx, place)
		if err != nil {
			return err
		}
		copies[place] = &metas[i]
		trees[i] = base.treeAt(place, copies)
	}

	w.schema = all
	w.metas = metas
	w.trees = trees
	w.sizes = sizes
	w.used |= codec.Set(base.trailer.required)
	return w.copyParts(ctx, base, stored, copies)
}

// treeAt returns the subcolumns of a column with empty metas, and adds these to a map by place.
func (r *Reader) treeAt(column int, metas map[int]*columnMeta) *columnTree {
	tree := &columnTree{}
	nodes := map[int]*subcolumnWriter{column: &tree.root}
	for _, place := range r.subtree(column)[1:] {
		s := r.subcolumnAt(place)
		nodes[place] = &subcolumnWriter{key: s.key, parent: nodes[s.parent]}
		metas[place] = &nodes[place].meta
		tree.all = append(tree.all, nodes[place])
	}
	return tree
}

// copyParts copies the pages and sections at some places of base, and describes them in copies. It keeps their order,
// and so their runs.
func (w *Writer) copyParts(ctx context.Context, base *Reader, stored []*columnMeta, copies map[int]*columnMeta) error {
	for place, m := range copies {
		m.pages = slices.Clone(stored[place].pages)
		m.sections = slices.Clone(stored[place].sections)
	}
	parts := slices.DeleteFunc(base.parts(stored), func(p filePart) bool {
		return copies[p.place] == nil || (p.page == nil && p.index == 0)
	})

	return base.readParts(ctx, parts, func(p filePart, content []byte) error {
		w.out.align(p.align)
		moved := fileSpan{off: uint64(w.out.at), len: p.len, sum: p.sum}
		w.out.write(content)

		m := copies[p.place]
		if p.page != nil {
			m.pages[p.block].fileSpan = moved
		} else {
			isPart := func(s sectionEntry) bool { return s.fileSpan == p.fileSpan }
			m.sections[slices.IndexFunc(stored[p.place].sections, isPart)].fileSpan = moved
		}
		return w.out.err
	})
}
