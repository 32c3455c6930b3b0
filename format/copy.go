package format

import (
	"context"
	"io"
)

// Copy writes a copy of a segment to w, with a different Info (segment id, table id and properties). It verifies all
// checksums but decodes no values, so it is I/O-bound. The copy has the same rows, encodings and indexes. It returns
// the same Summary as a Writer would.
func Copy(ctx context.Context, w io.Writer, r *Reader, info Info) (Summary, error) {
	metas, err := r.loadMetas(ctx, r.allPlaces())
	if err != nil {
		return Summary{}, err
	}

	out := &segmentOutput{w: w}
	out.write(appendHead(nil))

	// The file-level sections and the footer come last. They are written anew, because the info changes.
	parts := r.parts(metas)
	parts = parts[:len(parts)-len(r.footer.sections)-1]
	err = r.readParts(ctx, parts, func(p filePart, content []byte) error {
		out.align(p.align)
		if out.err == nil && uint64(out.at) != p.off { // other parts refer to it
			return corrupt(p.name, int64(p.off), "wrong offset: expected byte %d", out.at)
		}
		out.write(content)
		return out.err
	})
	if err != nil {
		return Summary{}, err
	}

	foot, err := r.copySections(ctx, out, info)
	if err != nil {
		return Summary{}, err
	}
	end := r.trailer
	end.footer = out.put(foot.append(nil), partAlign)
	out.align(partAlign)
	end.fileSize = uint64(out.at + trailerSize)
	out.write(end.append(nil))

	columns := r.Schema()
	s := summaryOf(columns, r.Rows(), out.at, func(i int) (tree []*columnMeta) {
		column, _ := r.columns.find(columns.Fields[i].ID)
		for _, place := range r.subtree(column) {
			tree = append(tree, metas[place])
		}
		return tree
	})
	for i, f := range columns.Fields {
		blocks, err := r.Sizes(ctx, f.ID)
		if err != nil {
			return Summary{}, err
		}
		s.Columns[i].Sizes = sumSizes(f.Type, blocks)
	}
	return s, out.err
}

// copySections copies a segment's file-level sections, including unknown ones, and replaces the info section. It
// returns the new footer.
func (r *Reader) copySections(ctx context.Context, out *segmentOutput, info Info) (fileFooter, error) {
	foot := fileFooter{rows: r.footer.rows, columns: r.footer.columns}
	for _, s := range r.footer.sections {
		text := appendInfo(nil, info)
		if s.id != sectionInfo {
			read, err := fetch(ctx, r.file, []fileSpan{s.fileSpan})
			if err != nil {
				return foot, err
			}
			text = read[0]
			if err := s.check(r.file, s.id.String(), text); err != nil {
				return foot, err
			}
		}
		foot.sections = append(foot.sections, sectionEntry{
			id:       s.id,
			flags:    s.flags,
			fileSpan: out.put(text, partAlign),
		})
	}
	return foot, nil
}

// copyBytes is the approximate size of one read while a segment is copied.
const copyBytes = 4 << 20

// readParts calls f with the verified content of each part (page, index or column metadata). parts is in file order.
func (r *Reader) readParts(ctx context.Context, parts []filePart, f func(filePart, []byte) error) error {
	for len(parts) > 0 {
		spans := []fileSpan{parts[0].fileSpan}
		for n := 1; n < len(parts) && parts[n].end()-parts[0].off <= copyBytes; n++ {
			spans = append(spans, parts[n].fileSpan)
		}
		read, err := fetch(ctx, r.file, spans)
		if err != nil {
			return err
		}
		for i, p := range parts[:len(spans)] {
			if err := p.check(r.file, p.name, read[i]); err != nil {
				return err
			}
			if err := f(p, read[i]); err != nil {
				return err
			}
		}
		parts = parts[len(spans):]
	}
	return nil
}
