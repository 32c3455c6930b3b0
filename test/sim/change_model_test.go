package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// changeRow is a row of the tables of changeWork. No two rows have the same seq.
type changeRow struct{ id, seq, day int64 }

// changeStep is one batch of a write.
type changeStep struct {
	mode    string // wire.ModeAppend, ModeUpsert, ModeDelete or ModeReplace
	rows    []changeRow
	isRange bool // a replacement has the condition day = rows[0].day
}

// writePath is the way that a write takes through package ingest.
type writePath string

const (
	inGroup       writePath = "group commits"
	inLoad        writePath = "loads"
	inTransaction writePath = "transactions"
)

// changeWrite is an atomic write. Only a transaction has several steps.
type changeWrite struct {
	id      string // its producer, or its idempotency key
	table   string
	path    writePath
	steps   []changeStep
	version catalog.Version // of its commit; 0 until that is known
}

func (w *changeWrite) String() string {
	return fmt.Sprintf("version %d in %s: %+v", w.version, w.path, w.steps)
}

// changeModel is the reference for both tables: it applies writes one after the other, in the order of their versions.
// So a transaction must have the effect that it would have had at the instant of its commit.
type changeModel struct {
	isPartitioned bool // the replaced table has a partition for each day
	note          func(what string)

	live       map[int64]changeRow // of the sequenced table, by id
	tombstones map[int64]int64     // the seq of each deleted id
	replaced   []changeRow
}

// apply adds committed writes. Writes with the same version are appends or upserts, whose order does not matter.
func (m *changeModel) apply(writes []*changeWrite) {
	slices.SortFunc(writes, func(a, b *changeWrite) int { return cmp.Compare(a.version, b.version) })
	for _, w := range writes {
		for _, step := range w.steps {
			switch step.mode {
			case wire.ModeAppend:
				m.replaced = append(m.replaced, step.rows...)
			case wire.ModeReplace:
				m.replace(step, w.path)
			default:
				m.changeInSequence(step, w.path)
			}
		}
	}
}

func (m *changeModel) replace(step changeStep, path writePath) {
	isWholeTable := !step.isRange && !m.isPartitioned
	before := len(m.replaced)
	m.replaced = slices.DeleteFunc(m.replaced, func(r changeRow) bool {
		return isWholeTable || r.day == step.rows[0].day
	})
	if len(m.replaced) < before {
		m.note("replacements in " + string(path))
	}
	m.replaced = append(m.replaced, step.rows...)
}

func (m *changeModel) changeInSequence(step changeStep, path writePath) {
	for _, row := range step.rows {
		switch {
		case row.seq < m.tombstones[row.id]:
			m.note("changes older than a tombstone")
		case row.seq < m.live[row.id].seq:
			m.note("late changes in " + string(path))
		case step.mode == wire.ModeDelete:
			delete(m.live, row.id)
			m.tombstones[row.id] = row.seq
		default:
			m.live[row.id] = row
		}
	}
}

// rows returns the rows of a table, sorted.
func (m *changeModel) rows(table string) []changeRow {
	if table == sequencedTable {
		return slices.SortedFunc(maps.Values(m.live), compareSeqs)
	}
	return slices.SortedFunc(slices.Values(m.replaced), compareSeqs)
}

func compareSeqs(a, b changeRow) int { return cmp.Compare(a.seq, b.seq) }
