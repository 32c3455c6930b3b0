package replica

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/internal/replication"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// exclusion reports whether the column at an index may be a column that an earlier definition omits. Neither a rename
// nor a forgotten flag may publish an excluded column.
type exclusion func(t cdc.Table, column int) bool

// excludedIn returns the exclusions of an earlier definition of the same table.
func excludedIn(earlier cdc.Table) exclusion {
	return func(t cdc.Table, i int) bool {
		if hasSameIDs(t, earlier) {
			return excludedByID(earlier)(t, i)
		}
		return excludedByName(earlier)(t, i) || mayBeRenamed(earlier, t, i)
	}
}

func excludedByID(earlier cdc.Table) exclusion {
	return func(t cdc.Table, i int) bool {
		return slices.ContainsFunc(earlier.Columns, func(old cdc.Column) bool {
			return old.IsOmitted && old.ID == t.Columns[i].ID
		})
	}
}

func excludedByName(earlier cdc.Table) exclusion {
	return func(t cdc.Table, i int) bool {
		return slices.ContainsFunc(earlier.Columns, func(old cdc.Column) bool {
			return old.IsOmitted && strings.EqualFold(old.Name, t.Columns[i].Name)
		})
	}
}

// mayBeRenamed reports whether a column has a new name, and an excluded column is gone or was at the same index.
func mayBeRenamed(earlier, t cdc.Table, i int) bool {
	has := func(t cdc.Table, name string) bool {
		return slices.ContainsFunc(t.Columns, func(c cdc.Column) bool { return c.Name == name })
	}
	for at, old := range earlier.Columns {
		if old.IsOmitted && (at == i || !has(t, old.Name)) {
			return !has(earlier, t.Columns[i].Name)
		}
	}
	return false
}

// withMovedExclusions returns a definition that also omits the names that have passed to omitted columns. See
// cdc.TableError for reassigned.
func withMovedExclusions(t cdc.Table, reassigned map[string]string) cdc.Table {
	next := t
	next.Columns = slices.Clone(t.Columns)
	for i, column := range t.Columns {
		for _, origin := range t.Columns {
			if origin.IsOmitted && strings.EqualFold(origin.Name, reassigned[column.Name]) {
				next.Columns[i].IsOmitted = true
			}
		}
	}
	return next
}

// inheritedBy returns the exclusions of the known tables for a new table, which may be a renamed table. names has all
// tables of the source.
func (s *state) inheritedBy(t cdc.Table, names []string) (inherited []exclusion) {
	for _, old := range s.tables {
		switch {
		case hasSameIDs(old.Definition, t), t.ID == "" && old.isActive() && !slices.Contains(names, old.Source):
			inherited = append(inherited, excludedIn(old.Definition))
		case t.ID == "": // as after RENAME TABLE t TO t_old, t_new TO t
			inherited = append(inherited, excludedByName(old.Definition))
		}
	}
	return inherited
}

// announceInherited names the columns that are omitted although no pattern matches them.
func (r *Replication) announceInherited(name string, t cdc.Table) {
	patterns, _ := replication.ColumnPatterns(r.Config.ExcludeColumns, t.Name)
	for _, c := range t.Columns {
		if c.IsOmitted &&
			!slices.ContainsFunc(patterns, func(pattern string) bool { return replication.Matches(pattern, c.Name) }) {
			r.printf("%s: column %q is omitted, because it may be an excluded column; "+
				"to include it, restart with --recopy %[1]s", name, c.Name)
		}
	}
}
