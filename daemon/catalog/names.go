package catalog

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/zeebo/xxh3"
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

// createView stores a view. The node has checked the query, because the catalog knows no SQL.
func (s *State) createView(c wire.CreateView) (Result, error) {
	old, exists := s.views.Get(c.Name)
	if exists && c.IfNotExists {
		return Result{Duplicate: true}, nil
	}
	if !exists || !c.Replace {
		if err := s.checkFree(c.Name); err != nil {
			return Result{}, err
		}
	}

	v := &wire.View{Name: c.Name, Columns: c.Columns, Query: c.Query, Created: s.time, By: audit.Names(s.by)}
	if exists {
		v.ID = old.ID
	} else {
		s.lastTable++
		v.ID = fmt.Sprint(s.lastTable)
	}
	if err := checkView(v); err != nil {
		return Result{}, err
	}
	edit(&s.views).Set(v.Name, v)
	return Result{}, nil
}

func checkView(v *wire.View) error {
	if err := checkTableName(v.Name); err != nil {
		return err
	}
	if len(v.Columns) > maxViewColumns {
		return fault.Errorf(fault.LimitExceeded, "view %q names %d columns; the limit is %d", v.Name, len(v.Columns), maxViewColumns)
	}
	for _, column := range v.Columns {
		if err := CheckText("name of a column", column, schema.MaxNameBytes); err != nil {
			return err
		}
	}
	return CheckText("query of the view", v.Query, maxViewBytes)
}

func (s *State) dropView(c wire.DropView) (Result, error) {
	switch {
	case s.kindOf(c.Name) == "table":
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q is a table, not a view", c.Name).WithHint("DROP TABLE %s", c.Name)
	case s.kindOf(c.Name) == "view":
		edit(&s.views).Delete(c.Name)
		return Result{}, nil
	case c.IfExists:
		return Result{Duplicate: true}, nil
	}
	near := fault.DidYouMean(c.Name, s.views.Keys())
	return Result{}, fault.Errorf(fault.TableNotFound, "view %q does not exist%s", c.Name, near).WithHint("tarn table list")
}

// createSchema keeps a schema even if nothing is in it.
func (s *State) createSchema(c wire.CreateSchema) (Result, error) {
	_, created := s.schemas.Get(c.Name)
	switch {
	case !c.IfNotExists && s.HasSchema(c.Name):
		return Result{}, fault.Errorf(fault.TableExists, "schema %q exists already", c.Name).WithHint("CREATE SCHEMA IF NOT EXISTS %s", expr.Col(c.Name))
	case created || wire.IsDefaultSchema(c.Name):
		return Result{Duplicate: true}, nil
	}
	if err := checkSchemaName(c.Name); err != nil {
		return Result{}, err
	}
	edit(&s.schemas).Set(c.Name, struct{}{})
	return Result{}, nil
}

func checkSchemaName(name string) error {
	if err := checkTableName(name); err != nil || strings.Contains(name, ".") || wire.IsDefaultSchema(name) || wire.IsSystemSchema(name) {
		return fault.Errorf(fault.InvalidArgument, "schema name %.80q: want letters, digits, '_' or '-', and no name that SQL engines use themselves", name)
	}
	return nil
}

// dropSchema removes a schema, with all that is in it or only if it is empty.
func (s *State) dropSchema(c wire.DropSchema) (Result, error) {
	inside := s.in(c.Name)
	_, created := s.schemas.Get(c.Name)
	switch {
	case wire.IsDefaultSchema(c.Name) || wire.IsSystemSchema(c.Name):
		return Result{}, fault.Errorf(fault.InvalidArgument, "schema %q cannot be dropped", c.Name)
	case !created && len(inside) == 0 && c.IfExists:
		return Result{Duplicate: true}, nil
	case !created && len(inside) == 0:
		near := fault.DidYouMean(c.Name, s.Schemas())
		return Result{}, fault.Errorf(fault.TableNotFound, "schema %q does not exist%s", c.Name, near).WithHint("tarn table list")
	case len(inside) > 0 && !c.Cascade:
		return Result{}, fault.Errorf(fault.Conflict, "schema %q is not empty: %q is in it", c.Name, inside[0]).
			WithHint("DROP SCHEMA %s CASCADE drops its tables and views, too", expr.Col(c.Name))
	case len(inside) > maxDropped: // the others could not be brought back
		return Result{}, fault.Errorf(fault.LimitExceeded, "schema %q has %d tables and views; at most %d can be dropped at once", c.Name, len(inside), maxDropped)
	}

	for _, name := range inside {
		if s.kindOf(name) == "view" {
			edit(&s.views).Delete(name)
			continue
		}
		if _, err := s.dropTable(DropTable{Name: name}); err != nil {
			return Result{}, err
		}
	}
	edit(&s.schemas).Delete(c.Name)
	return Result{}, nil
}

// renameView gives a view another name. The result has no table.
func (s *State) renameView(old *wire.View, to string) (Result, error) {
	if err := checkTableName(to); err != nil {
		return Result{}, err
	}
	if err := s.checkFree(to); err != nil {
		return Result{}, err
	}
	v := *old
	v.Name = to
	views := edit(&s.views)
	views.Delete(old.Name)
	views.Set(to, &v)
	return Result{}, nil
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

// changesNames reports whether the command changes a view, a schema or the name of a table.
func (c Command) changesNames() bool {
	return c.CreateView != nil || c.DropView != nil || c.CreateSchema != nil || c.DropSchema != nil || c.AlterTable != nil && c.AlterTable.RenameTo != ""
}

// applyNames applies commands about views and schemas.
func (s *State) applyNames(cmd Command) (Result, error) {
	switch {
	case cmd.CreateView != nil:
		if err := s.checkViewsBehind(*cmd.CreateView, cmd.ViewsBehind); err != nil {
			return Result{}, err
		}
		return s.createView(*cmd.CreateView)
	case cmd.DropView != nil:
		return s.dropView(*cmd.DropView)
	case cmd.CreateSchema != nil:
		return s.createSchema(*cmd.CreateSchema)
	}
	return s.dropSchema(*cmd.DropSchema)
}

// describeNames returns the audit entry of a command about views or schemas.
func describeNames(c Command, r Result) audit.Entry {
	switch {
	case r.Duplicate:
	case c.AlterTable != nil:
		return audit.Entry{Change: "view alter", Object: c.AlterTable.Name, Detail: "rename to " + c.AlterTable.RenameTo}
	case c.CreateView != nil:
		return audit.Entry{Change: "view create", Object: c.CreateView.Name}
	case c.DropView != nil:
		return audit.Entry{Change: "view drop", Object: c.DropView.Name}
	case c.CreateSchema != nil:
		return audit.Entry{Change: "schema create", Object: c.CreateSchema.Name}
	case c.DropSchema != nil:
		return audit.Entry{Change: "schema drop", Object: c.DropSchema.Name}
	}
	return audit.Entry{}
}

// takeNames reads a record of a view, of a schema, or of a statement that changed one.
func (d *decoder) takeNames(r record) error {
	if err := d.finishTable(); err != nil {
		return err
	}
	switch {
	case r.Statement != nil:
		return takeEntry(d.s.statements, r.Statement.ID, r.Statement.Table)
	case r.Schema != nil:
		if _, twice := d.s.schemas.Set(r.Schema.Name, struct{}{}); twice {
			return fmt.Errorf("schema %q is a duplicate", r.Schema.Name)
		}
		return checkSchemaName(r.Schema.Name)
	}
	if err := d.s.checkFree(r.View.Name); err != nil {
		return err
	}
	d.s.views.Set(r.View.Name, r.View)
	return checkView(r.View)
}

// Two clients can check a view at the same moment, such as a that reads b, and b that reads a. Each check passes, but
// together they would be a cycle. So a command says which definitions its check has seen, and the catalog rejects it
// if one of them has changed since then. The catalog knows no SQL: it takes each view whose name is in a query for one
// that the query reads. That may be too many, and then a view is only checked again.

// ViewsBehind returns a hash of the views that a query may read, also by way of others.
func (s *State) ViewsBehind(query string) string {
	byWord := map[string][]*wire.View{}
	s.views.Scan(func(name string, v *wire.View) bool {
		_, table := wire.SplitName(name)
		if words := wordsOf(table); len(words) > 0 {
			byWord[words[0]] = append(byWord[words[0]], v)
		}
		return true
	})

	h := xxh3.New()
	for queries := []string{query}; len(queries) > 0; queries = queries[1:] {
		for _, word := range wordsOf(queries[0]) {
			for _, v := range byWord[word] {
				writeText(h, v.Name)
				writeText(h, v.Query)
				queries = append(queries, v.Query)
			}
			delete(byWord, word)
		}
	}
	return fmt.Sprintf("%016x", h.Sum64())
}

// wordsOf returns the runs of letters, digits and _, with ASCII in lower case. All nodes must find the same words,
// whatever letters their builds know, so every other character counts as a letter.
func wordsOf(text string) []string {
	lower := strings.Map(func(r rune) rune {
		switch {
		case 'A' <= r && r <= 'Z':
			return r - 'A' + 'a'
		case r == '_' || 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r >= 0x80:
			return r
		}
		return ' '
	}, text)
	return strings.Fields(lower)
}

func writeText(h *xxh3.Hasher, text string) {
	_, _ = h.Write(binary.AppendUvarint(nil, uint64(len(text)))) // never fails
	_, _ = h.WriteString(text)
}

// checkViewsBehind rejects a view if those behind it are not the ones with which it was checked. seen is "" for a
// command that names none.
func (s *State) checkViewsBehind(c wire.CreateView, seen string) error {
	if seen == "" || seen == s.ViewsBehind(c.Query) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "a view that %q reads was changed at the same time", c.Name).WithHint("run the statement again")
}
