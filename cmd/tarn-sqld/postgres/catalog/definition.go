package catalog

import (
	"cmp"
	_ "embed" // for the definitions
	"fmt"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// catalogSQL has the emulated system views and functions.
//
//go:embed catalog.sql
var catalogSQL string

// definition is an emulated PostgreSQL system view or function.
type definition struct {
	isFunction bool
	tree       func() syntax.Stmt // CREATE OR REPLACE TEMP …; it is built on demand, and shared
	uses       []string           // the identifiers in the tree
}

var definitions = sync.OnceValue(func() map[string]definition {
	all := map[string]definition{}
	for name := range relations() {
		all[name] = definition{tree: sync.OnceValue(func() syntax.Stmt { return createRelation(name, nil) })}
	}
	for _, st := range syntax.Split(catalogSQL) {
		names := syntax.Identifiers(st.String())[1:] // after CREATE: VIEW or MACRO, its name, and the rest
		create := st.AsTemporary
		if relations()[names[1]] != nil {
			create = func() syntax.Stmt {
				query := st.Tree().(*syntax.Utility).Body()
				return createRelation(names[1], query.(*syntax.Query))
			}
		}
		all[names[1]] = definition{isFunction: names[0] == "macro", tree: sync.OnceValue(create), uses: names[2:]}
	}
	return all
})

// dependsOn reports whether one of the names is a base table, or a definition that needs it.
func dependsOn(names []string, table string, visited map[string]bool) bool {
	for _, name := range names {
		if visited[name] {
			continue
		}
		visited[name] = true
		if name == table || dependsOn(definitions()[name].uses, table, visited) {
			return true
		}
	}
	return false
}

// forSession returns the statement that creates the view or function, with values for variables such as $user.
func (d definition) forSession(s Session) syntax.Stmt {
	return syntax.CloneWith(d.tree(), func(n syntax.Node) syntax.Node {
		if variable, ok := n.(*syntax.Opaque); ok && variable.Kind == syntax.OpaqueParameter {
			return sessionValue(s, variable.Written())
		}
		return nil
	})
}

// sessionValue returns the value of a variable in catalog.sql, or nil.
func sessionValue(s Session, variable string) syntax.Node {
	switch variable {
	case "$user":
		return syntax.NewString(s.User)
	case "$database":
		return syntax.NewString(s.Database)
	case "$pid":
		return syntax.NewInt(int(s.ID))
	case "$temporary":
		return syntax.NewString(s.TemporarySchema)
	case "$path", "$explicit_path":
		path := &syntax.Array{}
		if s.TemporarySchema != "" && variable == "$path" {
			path.Elements = append(path.Elements, syntax.NewString(s.TemporarySchema))
		}
		for _, schema := range SearchPath(s.Settings["search_path"]) {
			path.Elements = append(path.Elements, syntax.NewString(schema))
		}
		return path
	}
	return nil
}

// definer defines on a connection the views and functions that a statement uses, with their dependencies.
type definer struct {
	conn    *duck.Conn
	session Session
	load    func() error // sets objects and views, which most statements do not need
	objects []object
	views   func() (map[string]*arrow.Schema, error) // columns by name
	done    map[string]bool

	list      wire.TableList // has the objects, and all that their views read
	find      func(names []string) (wire.TableList, error)
	bindViews func(all wire.TableList, views []wire.TableInfo) (map[string]*arrow.Schema, error)

	loadRights func() error // sets rights
	rights     *rights

	sessions func() (wire.SessionList, error)
}

// setObjects sets list, objects and views.
func (d *definer) setObjects(list wire.TableList, objects []object) {
	d.list = list
	d.objects = objects
	d.views = sync.OnceValues(func() (map[string]*arrow.Schema, error) {
		var views []wire.TableInfo
		for _, o := range objects {
			if o.kind == "v" {
				views = append(views, o.info)
			}
		}
		return d.bindViews(list, views)
	})
}

func (d *definer) define(names []string) error {
	for _, name := range names {
		if d.done[name] {
			continue
		}
		d.done[name] = true
		if err := d.add(name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (d *definer) addSource(name string) error {
	var err error
	switch name {
	case informationColumns, "tarn_all_types", "tarn_settings", "tarn_sessions":
	case "tarn_roles", "tarn_members":
		err = d.loadRights()
	case "tarn_grants", "tarn_policies":
		err = cmp.Or(d.load(), d.loadRights())
	default:
		err = d.load()
	}
	if err == nil {
		err = d.conn.AddTable(name, sources[name](d))
	}
	return err
}

func (d *definer) add(name string) error {
	if sources[name] != nil {
		return d.addSource(name)
	}

	found, ok := definitions()[name]
	if !ok {
		return nil
	}
	if err := d.define(found.uses); err != nil {
		return err
	}
	return d.conn.Define(syntax.Format(found.forSession(d.session)))
}
