package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// Tables and views share their names. The part before the first dot is the schema: "shop.orders" is the table
// orders of the schema shop. So a schema exists because something is in it, or because it was created. See
// docs/decisions/0134-views-and-schemas.md.

const (
	maxViewBytes    = 256 << 10 // of the query of a view
	maxViewColumns  = 10_000
	statementWindow = 10_000 // newest statements that changed names
)

// Views returns all views, ordered by name. Do not change them, because they are shared.
func (s *State) Views() []*wire.View { return s.views.Values() }

// View returns a view.
func (s *State) View(name string) (*wire.View, bool) { return s.views.Get(name) }

// Schemas returns the names of all schemas but the default one, sorted.
func (s *State) Schemas() []string {
	all := s.schemas.Keys()
	for _, name := range slices.Concat(s.names.Keys(), s.views.Keys()) {
		if in, _ := wire.SplitName(name); in != "" {
			all = append(all, in)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// HasSchema reports whether a schema exists.
func (s *State) HasSchema(name string) bool {
	_, created := s.schemas.Get(name)
	return created || wire.IsDefaultSchema(name) || wire.IsSystemSchema(name) || len(s.in(name)) > 0
}

// in returns the names of the tables and views in a schema.
func (s *State) in(schemaName string) []string {
	var found []string
	prefix := schemaName + "."
	add := func(name string) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		if in, _ := wire.SplitName(name); in == schemaName {
			found = append(found, name)
		}
		return true
	}
	for name := range s.names.From(prefix) {
		if !add(name) {
			break
		}
	}
	for name := range s.views.From(prefix) {
		if !add(name) {
			break
		}
	}
	return found
}

// kindOf returns whether a name belongs to a "table" or a "view", or "" if it is free.
func (s *State) kindOf(name string) string {
	if _, ok := s.names.Get(name); ok {
		return "table"
	}
	if _, ok := s.views.Get(name); ok {
		return "view"
	}
	return ""
}

// checkFree rejects a name that a table or a view has.
func (s *State) checkFree(name string) error {
	switch s.kindOf(name) {
	case "table":
		return ExistsError(name)
	case "view":
		return fault.Errorf(fault.TableExists, "view %q exists already", name).WithHint("tarn table describe %s", name)
	}
	return nil
}

// notATable returns the error for a view where only a table can be.
func notATable(name string) error {
	return fault.Errorf(fault.Unsupported, "%q is a view, not a table", name).WithHint("tarn table describe %s shows the query behind it", name)
}

// renameTable gives t, a copy of a table, another name. It returns a description of the change.
func (s *State) renameTable(t *table, to string) (string, error) {
	if err := checkTableName(to); err != nil {
		return "", err
	}
	if err := s.checkFree(to); err != nil {
		return "", err
	}
	names := edit(&s.names)
	names.Delete(t.name)
	names.Set(to, t.id)
	detail := fmt.Sprintf("rename table %s to %s", t.name, to)
	t.name = to
	return detail, nil
}
