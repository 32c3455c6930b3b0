package purge

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Rows without the purged column may be earlier forms of the purged rows. Those that keys.go cannot erase keep the
// purge open.

const (
	pastProblem = "they have rows from before the column existed, which may be earlier forms of the purged rows; " +
		"the step ends when they have expired"
	backupProblem = "it is from before the column existed, and may have earlier forms of the purged rows; " +
		"remove that backup, and purge again"
	sameKeyProblem = "it has the key of a purged row without a value in the column; " +
		"if that is the same person, purge by the key too"
)

// pastSuffix ends the place of a table's pastProblem. The table may be renamed while the step is open.
func pastSuffix(id catalog.TableID) string { return fmt.Sprintf(" (id %d)", id) }

// addUnsearchablePast adds a step for each target with catalog.Purge.HasUnsearchablePast.
func (in *inspection) addUnsearchablePast(p *purges.Purge) {
	for _, t := range in.tables {
		if !t.IsSuspect && p.HasUnsearchablePast(in.view, t.Target) {
			in.add("old versions of table "+t.Name+pastSuffix(t.ID), pastProblem)
		}
	}
}

// endExpiredPast ends the steps of addUnsearchablePast whose rows are gone.
func (s *Service) endExpiredPast(ctx context.Context, view *catalog.State, p *purges.Purge) error {
	for _, step := range p.Steps {
		if step.Problem != pastProblem {
			continue
		}
		isRetained := func(t purges.Target) bool {
			return strings.HasSuffix(step.Place, pastSuffix(t.Table)) && p.HasUnsearchablePast(view, t)
		}
		if slices.ContainsFunc(p.Targets, isRetained) {
			continue
		}
		if err := s.note(ctx, p, purges.ManualStep, step.ID, nil /* failure */); err != nil {
			return err
		}
	}
	return nil
}

// predatesColumn reports whether a target in a backup has rows, but neither the purged column nor the key.
func (f *finder) predatesColumn(t backedUp) bool {
	isCompared := t.Match == purges.MatchColumn && !t.IsSuspect && len(t.Fields) > 0
	if !isCompared || t.stored.Totals().Entries == 0 {
		return false
	}
	target := t.WithoutConverted(f.view)
	for _, s := range t.Schemas {
		if target.IsSearchable(f.Keys, s) {
			return false
		}
	}
	return true
}

// hasPurgedKey reports whether a segment of a target that is not erased by key has a row or a record with one of
// f.keys, and without a value in the purged column.
func (f *finder) hasPurgedKey(ctx context.Context, t table, r *format.Reader) (found bool, err error) {
	switch {
	case len(f.keys) == 0 || t.IsSuspect || t.ErasesByKey:
	case t.Match == purges.MatchColumn:
		err = f.eachRowWithoutValue(ctx, t, r, 0 /* added */, func(keyedRow) { found = true })
	case t.Match == purges.MatchRecords:
		err = eachRecordBlock(ctx, r, func(_ int, records []decode.Record) error {
			has, err := f.hasRecordWithPurgedKey(t, records)
			found = found || has
			return err
		})
	}
	return found, err
}

func (f *finder) hasRecordWithPurgedKey(t table, records []decode.Record) (bool, error) {
	values, err := mentionsIn(records, f.decoderConfig(t))
	if err != nil {
		return false, err
	}
	keys := make([][][]byte, len(records))
	for _, column := range f.Keys.Columns {
		c := f.decoderConfig(t)
		c.Table = &schema.Schema{Fields: []schema.Field{column}}
		c.FormerNames = map[string]string{ident.Fold(column.Name): column.Name}
		c.PrimaryKey = nil
		parts, err := mentionsIn(records, c)
		if err != nil {
			return false, err
		}
		for i, part := range parts {
			keys[i] = append(keys[i], part)
		}
	}

	for i, key := range keys {
		if _, isPurged := f.keys[f.hashKey(key)]; isPurged && values[i] == nil {
			return true, nil
		}
	}
	return false, nil
}

// mentionsIn returns the hashed form of the last value that each record has for the only column of c.Table, or nil.
func mentionsIn(records []decode.Record, c decode.Config) ([][]byte, error) {
	decoder, err := decode.New(c)
	if err != nil {
		return nil, err
	}
	values, of, err := decoder.Mentions(records, nil, func(int, []byte) {})
	if err != nil {
		return nil, err
	}

	texts := make([][]byte, len(records))
	if values == nil {
		return texts, nil
	}
	textOf := hashedForm(values)
	for i, record := range of {
		if values.IsValid(i) {
			texts[record] = textOf([]byte{}, i)
		}
	}
	return texts, nil
}
