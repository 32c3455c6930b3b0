package loads

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/internal/naming"
)

// Repeat says which unchanged files load again, if the table has none of their rows.
type Repeat int

// The values of Repeat.
const (
	Never         Repeat = iota // for a copy job
	AfterTruncate               // for a command
	WhenGone                    // with the option RELOAD
)

// File is a file with its present content, and its records.
type File struct {
	ETag    string
	Records []Record
}

// Last returns the file's last record, which is zero if it has none.
func (f File) Last() Record {
	if len(f.Records) == 0 {
		return Record{}
	}
	return f.Records[len(f.Records)-1]
}

// States returns whether each file was loaded, and whether it has changed.
func (h *History) States(ctx context.Context, files []File, repeat Repeat) ([]wire.FileState, error) {
	r := h.rules(repeat)
	var ids []int64
	for _, f := range files {
		if !r.dependsOnRows(f) {
			continue
		}
		for _, record := range f.Records {
			ids = append(ids, record.ID)
		}
	}
	hasRows, err := h.withRows(ctx, ids)
	if fault.IsCode(err, fault.Archived) && repeat != WhenGone { // a changed file must not hold up the others
		hasRows, err = h.withRowsOrArchived(ctx, ids)
	}
	if err != nil {
		return nil, err
	}

	states := make([]wire.FileState, len(files))
	for i, f := range files {
		states[i] = r.stateOf(f, hasRows)
	}
	return states, nil
}

// withRows reports which of some loads have rows in the table.
func (h *History) withRows(ctx context.Context, ids []int64) (map[int64]bool, error) {
	hasRows := map[int64]bool{}
	if !h.hasIDs() {
		return hasRows, nil
	}
	column := expr.Col(naming.LoadColumn)
	for some := range slices.Chunk(ids, maxListed) {
		q := stream.Query(h.table, isIn(naming.LoadColumn, some, number), column)
		q.GroupBy = []*expr.Expr{column}
		found, err := h.s.Numbers(access.Trusted(ctx), q)
		if err != nil {
			return nil, err
		}
		for _, row := range found {
			hasRows[row[0]] = true
		}
	}
	return hasRows, nil
}

// withRowsOrArchived is withRows, but assumes that a load has rows if only archived segments could tell.
func (h *History) withRowsOrArchived(ctx context.Context, ids []int64) (map[int64]bool, error) {
	hasRows := map[int64]bool{}
	for _, id := range ids {
		found, err := h.withRows(ctx, []int64{id})
		isArchived := fault.IsCode(err, fault.Archived)
		if err != nil && !isArchived {
			return nil, err
		}
		hasRows[id] = isArchived || found[id]
	}
	return hasRows, nil
}

// rules decides the state of a file, without any I/O.
type rules struct {
	repeat            Repeat
	truncated, copied catalog.LoadMark
}

func (h *History) rules(repeat Repeat) rules {
	return rules{
		repeat:    repeat,
		truncated: h.view.TableStore.LoadMark(h.table.ID, catalog.TruncatedLoads),
		copied:    h.view.TableStore.LoadMark(h.table.ID, catalog.CopiedLoads),
	}
}

func (r rules) precedesTruncate(record Record) bool {
	if record.ID == 0 {
		return record.Time.Before(r.truncated.Moved)
	}
	return record.ID <= r.truncated.Load
}

// isTraceable reports whether the rows with a load's id are all that it has done to the table.
func (r rules) isTraceable(record Record) bool {
	return record.ID > r.copied.Load && (record.Mode == wire.ModeAppend || record.Mode == wire.LoadCorrection)
}

// mayRepeat reports whether an unchanged file loads again, if the table has none of its rows.
func (r rules) mayRepeat(last Record) bool {
	return r.repeat == WhenGone || (r.repeat == AfterTruncate && r.precedesTruncate(last))
}

// dependsOnRows reports whether stateOf needs to know which loads of a file have rows. That takes a scan of the table,
// which the usual files do not need: the new and the unchanged ones.
func (r rules) dependsOnRows(f File) bool {
	return f.Records != nil && (f.Last().ETag != f.ETag || r.mayRepeat(f.Last()))
}

func (r rules) stateOf(f File, hasRows map[int64]bool) wire.FileState {
	if len(f.Records) == 0 {
		return wire.FileState{}
	}
	last := f.Last()
	state := wire.FileState{Load: last.ID, Number: last.Number}
	if !r.dependsOnRows(f) {
		state.IsLoaded = true
		return state
	}

	isExact := true
	var earlier []int64
	for _, record := range f.Records {
		mayHaveEffect := !r.precedesTruncate(record) && !r.isTraceable(record)
		if hasRows[record.ID] || mayHaveEffect {
			earlier = append(earlier, record.ID)
			isExact = isExact && r.isTraceable(record)
		}
	}
	if last.ETag == f.ETag {
		// Upserts, deletes and replacements add nothing twice, but only all of them together give the right rows.
		isIdempotent := slices.Contains([]string{wire.ModeUpsert, wire.ModeDelete, wire.ModeReplace}, last.Mode)
		state.IsLoaded = earlier != nil && !(isIdempotent && r.repeat == WhenGone)
		return state
	}

	state.IsChanged = true
	state.HasRows = earlier != nil
	if isExact {
		state.Earlier = earlier
	}
	return state
}
