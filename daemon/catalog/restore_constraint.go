package catalog

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// DroppedConstraints lists the constraints that a catalog recovery has dropped from a table, because its rows may violate them.
type DroppedConstraints struct {
	Table      string       `json:"table"`
	NotNull    []string     `json:"not_null,omitempty"`
	Checks     []wire.Check `json:"checks,omitempty"`
	PrimaryKey []string     `json:"primary_key,omitempty"`
}

// dropUnproven keeps only the constraints under which all of a table's rows were written or validated. A recovery reads no rows, and does
// not know the lost commits. restored is sorted by newestOrigin.
func (a *restoration) dropUnproven(t *table, restored []FoundSegment) {
	if len(restored) == 0 {
		return
	}
	d := DroppedConstraints{Table: t.name, NotNull: t.dropNotNull(restored), Checks: t.dropChecks(restored)}

	isNullable := func(column string) bool { return slices.Contains(d.NotNull, column) }
	if slices.ContainsFunc(t.options.PrimaryKey, isNullable) || isNullable(t.options.SequenceBy) {
		d.PrimaryKey = t.options.PrimaryKey
		t.options.PrimaryKey = nil
		t.options.PrimaryKeyName = ""
		t.options.SequenceBy = ""
	}

	if len(d.NotNull)+len(d.Checks) > 0 {
		a.report.Dropped = append(a.report.Dropped, d)
	}
}

// dropNotNull makes the columns nullable that are nullable or missing in the schema of any rows, and returns their names.
func (t *table) dropNotNull(restored []FoundSegment) (dropped []string) {
	var schemas []*schema.Schema
	if t.newest != nil && t.newest.Commit.TotalRows > 0 {
		schemas = append(schemas, t.newest.Schema)
	}
	for _, f := range restored {
		schemas = append(schemas, f.Schema)
	}

	newest := t.schemas[slices.Max(slices.Collect(maps.Keys(t.schemas)))]
	next := &schema.Schema{ID: newest.ID + 1, Fields: slices.Clone(newest.Fields)}
	for i, f := range next.Fields {
		allowsNull := func(s *schema.Schema) bool { return s.ByID(f.ID) < 0 || s.Fields[s.ByID(f.ID)].Nullable }
		if !f.Nullable && slices.ContainsFunc(schemas, allowsNull) {
			next.Fields[i].Nullable = true
			dropped = append(dropped, f.Name)
		}
	}
	if dropped != nil {
		t.schemas[next.ID] = next
	}
	return dropped
}

// dropChecks removes and returns the checks that the metadata of any restored segment lacks. It also returns the checks that lost commits
// have added.
func (t *table) dropChecks(restored []FoundSegment) (dropped []wire.Check) {
	for _, c := range restored[0].Origin.Options.Checks {
		if t.newest != nil && c.Since > t.newest.Schema.ID {
			dropped = append(dropped, c)
		}
	}

	t.options.Checks = checksWithout(t.options.Checks, func(c wire.Check) bool {
		unproven := slices.ContainsFunc(restored, func(f FoundSegment) bool { return !f.wasCheckedBy(c) })
		isListed := slices.ContainsFunc(dropped, func(newer wire.Check) bool { return newer.Name == c.Name })
		if unproven && !isListed {
			dropped = append(dropped, c)
		}
		return unproven
	})
	return dropped
}

func (f FoundSegment) wasCheckedBy(c wire.Check) bool {
	return c.Since <= f.SchemaID && slices.ContainsFunc(f.Origin.Options.Checks, func(own wire.Check) bool {
		return own.Since == c.Since && own.Condition.String() == c.Condition.String()
	})
}
