package foreignkey

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/format"
)

// comparison compares the keys in some rows of one table of a foreign key with the other table.
type comparison struct {
	*Checker
	rows    Rows
	columns []string // of rows

	other        *catalog.Snapshot
	otherColumns []string

	onMixed error // for a key of which only some columns are null; nil: such a key is exempt
}

// chunk has as many distinct keys of a comparison as fit in memory.
type chunk struct {
	*comparison
	search    keys.Search // in the other table
	isCleared []bool      // by the number of a key: it cannot violate the foreign key
}

// eachChunk calls visit for each chunk of the keys. A key may occur in several.
func (c *comparison) eachChunk(ctx context.Context, visit func(*chunk) error) error {
	columns := keys.Nullable(c.other, c.otherColumns)
	bytesPerKey := keys.SetBytes(format.BlockRows)/format.BlockRows + 1
	capacity := int(min(c.rows.Len(), max(c.Memory()/bytesPerKey, format.BlockRows)))

	var next *chunk
	flush := func() error {
		if next == nil {
			return nil
		}
		full := next
		next = nil
		full.isCleared = make([]bool, full.search.Set.Len())
		return visit(full)
	}
	err := c.readKeys(ctx, c.rows, c.onMixed, func(cols []arrow.Array, all []keys.Key) error {
		if next != nil && next.search.Set.Len()+len(all) > capacity {
			if err := flush(); err != nil {
				return err
			}
		}
		if next == nil {
			next = &chunk{comparison: c, search: keys.Search{
				Open:    c.Commits.Open,
				Columns: columns,
				Set:     columns.NewSet(capacity),
				Filter:  columns.NewFilter(),
			}}
		}
		next.search.Filter.Add(cols)
		for _, key := range all {
			next.search.Set.Add(key)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// readKeys calls visit with the keys without nulls in some rows of the comparison's own table.
func (c *comparison) readKeys(
	ctx context.Context, from Rows, onMixed error, visit func([]arrow.Array, []keys.Key) error,
) error {
	columns := keys.Nullable(c.other, c.otherColumns) // equal values have the same key in both tables
	var all []keys.Key
	return c.Read(ctx, from, c.columns, func(cols []arrow.Array) error {
		cols, isMixed, err := withoutNulls(cols)
		if isMixed && onMixed != nil {
			return onMixed
		}
		if err != nil || cols == nil {
			return err
		}
		all = columns.Keys(all[:0], cols)
		return visit(cols, all)
	})
}

// isDone reports whether all keys are cleared.
func (c *chunk) isDone() bool { return !slices.Contains(c.isCleared, false) }

// clearIn clears the keys that also occur in other rows of the comparison's own table.
func (c *chunk) clearIn(ctx context.Context, rows Rows) error {
	return c.readKeys(ctx, rows, nil, func(_ []arrow.Array, all []keys.Key) error {
		for _, key := range all {
			if number := c.search.Set.Find(key); number >= 0 {
				c.isCleared[number] = true
			}
		}
		return nil
	})
}

// explain reads the values of a key again, and returns the error that describe builds from them.
func (c *chunk) explain(ctx context.Context, number uint32, describe func(values []string) error) error {
	return c.readKeys(ctx, c.rows, nil, func(cols []arrow.Array, all []keys.Key) error {
		row := slices.Index(all, c.search.Set.Key(number))
		if row < 0 {
			return nil
		}
		var values []string
		for _, col := range cols {
			values = append(values, col.ValueStr(row))
		}
		return describe(values)
	})
}
