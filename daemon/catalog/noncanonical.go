package catalog

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
)

// checkNoncanonical rejects a commit if a numeric column was converted to text after the input was parsed: the rows
// would have 17850 where the file has 17850.0. A retry parses the column as text.
func (t *tableState) checkNoncanonical(c *CommitSegments) error {
	read := t.schemas[c.SchemaID]
	now := t.newest.Schema
	for _, id := range c.Noncanonical {
		i := read.ByID(id)
		at := now.ByID(id)
		if i >= 0 && at >= 0 && !arrow.TypeEqual(read.Fields[i].Type, now.Fields[at].Type) {
			return fault.Errorf(fault.SchemaMismatch, "table %q was altered concurrently: column %q has another type",
				t.name, now.Fields[at].Name).
				WithHint("try again: rows are then read as the new type")
		}
	}
	return nil
}

// noteNoncanonical records in the table options that loaded files had integers such as 17850.0 in these columns, which
// prevents their automatic conversion to text. t must be a copy.
func (t *tableState) noteNoncanonical(ids []int32) {
	for _, id := range ids {
		i := t.newest.Schema.ByID(id)
		if i < 0 {
			continue
		}
		name := t.newest.Schema.Fields[i].Name
		if !slices.Contains(t.options.Noncanonical, name) {
			t.options.Noncanonical = append(slices.Clip(t.options.Noncanonical), name)
		}
	}
}
