package source

import (
	"context"
	"errors"
	"slices"

	"github.com/tarnlake/tarn/internal/schema"
)

// wantFor returns the output schema for a file with these column names: Want, or with Partial only their columns.
func (o Options) wantFor(names []string) *schema.Schema {
	if !o.Partial || o.Want == nil {
		return o.Want
	}
	isPresent := make([]bool, len(o.Want.Fields))
	for _, name := range names {
		i := fieldNamed(o.Want, name)
		if i < 0 {
			return o.Want // matchColumns reports it, and may suggest any column
		}
		isPresent[i] = true
	}
	return withColumns(o.Want, isPresent)
}

// withColumns returns a schema with some of its columns, or with all if none is present.
func withColumns(s *schema.Schema, isPresent []bool) *schema.Schema {
	if !slices.Contains(isPresent, true) {
		return s
	}
	some := &schema.Schema{ID: s.ID}
	for i, f := range s.Fields {
		if isPresent[i] {
			some.Fields = append(some.Fields, f)
		}
	}
	return some
}

// keyLate is the problem of a key that is a column of Options.Want, but not of the batches.
const keyLate = "is not in the first 8 MiB, which decide the columns of a pipe"

// partialKeys returns the columns of Want that a JSON file has, and changes byKey to their positions. The other keys
// get the position after the last column. Unless the sample has all columns, it reads the whole file if that can be
// opened again.
func (s *Source) partialKeys(
	path string, sample *jsonScanner, whole bool, byKey map[string]int, opts Options,
) (*schema.Schema, error) {
	isPresent := make([]bool, len(opts.Want.Fields))
	findKeys(s.ctx, sample, byKey, isPresent)
	if !whole && s.in.size >= 0 && slices.Contains(isPresent, false) {
		opts.Partial = false
		opts.Hash = false
		again, err := openPath(s.ctx, path, opts)
		if err != nil {
			return nil, err
		}
		defer again.Close()
		rows := again.rows
		if again.members != nil && again.name == s.name {
			rows = again.members.current
		}
		if r, ok := rows.(*jsonReader); ok {
			findKeys(s.ctx, r.scan, byKey, isPresent)
		}
	}

	target := withColumns(opts.Want, isPresent)
	for key, i := range byKey {
		if i == skippedKey {
			continue
		}
		byKey[key] = target.ByID(opts.Want.Fields[i].ID)
		if byKey[key] < 0 {
			byKey[key] = len(target.Fields)
		}
	}
	return target, s.ctx.Err()
}

// findKeys marks the columns whose keys occur in the objects of a scanner. It ignores errors, because they recur when
// the rows are read.
func findKeys(ctx context.Context, scan *jsonScanner, byKey map[string]int, isPresent []bool) {
	nodes := make([]int32, len(isPresent))
	for ctx.Err() == nil && slices.Contains(isPresent, false) {
		err := scan.next()
		if _, isBadLine := errors.AsType[errLine](err); err != nil && !isBadLine {
			return
		}
		if err != nil || scan.v.nodes[0].kind != nodeObject {
			continue
		}
		_ = locateFields(&scan.v, 0, byKey, nodes)
		for i, node := range nodes {
			isPresent[i] = isPresent[i] || node != 0
		}
	}
}
