package lake

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// relations are the tables and views that one statement has registered with DuckDB.
type relations struct {
	engine     *Engine
	conn       *duck.Conn
	scans      *scanErrors
	parameters wire.Parameters
	zone       string           // the session's time zone
	now        time.Time        // the value of now() in views; zero: DuckDB's clock
	all        []wire.TableInfo // see Engine.fetchTables
	schemas    []string

	tables map[string]*table // by the folded name of the relation
	names  map[string]string // a relation of each table version and view
	uses   map[string]int    // number of relations, by name in lower case
	sizes  map[string]int    // rewrite.references of each view
	broken map[string]error  // views that cannot be read, or are being defined

	files map[string]wire.TableInfo // by URL and options

	sources map[string]pushdown.Source // by the name of a relation
	views   []view                     // in the order of their definition

	installed map[string]installedView // by folded name

	withPaths *rewrite // the statement whose tables get columns for paths; nil: none

	separate bool // each reference to a table gets a relation of its own
	copied   bool // a table has several relations
	listed   bool // the statement reads DuckDB's catalog
	hasUser  bool // see defineUser
}

// find returns the table or view with a name. See wire.ResolveName.
func (r *relations) find(name string) (_ wire.TableInfo, found bool, _ error) {
	return wire.TableList{Tables: r.all}.Resolve(name)
}

// relationOf returns the name of the relation that a reference reads, and registers the relation if it is new.
func (r *relations) relationOf(ctx context.Context, ref reference) (string, error) {
	switch {
	case naming.IsURL(ref.info.Name):
		return r.addFiles(ctx, ref)
	case ref.AsOf != nil:
		return r.addVersion(ctx, ref)
	case isInformationView(ref.info.Name):
		return ref.info.Name, r.addInformation(ref.info.Name)
	case ref.info.View != nil:
		return r.addView(ctx, ref.info)
	}
	return r.addReference(ctx, ref.info.Name, ref)
}

// addReference returns a relation for one more reference to a table version. key identifies the version.
func (r *relations) addReference(ctx context.Context, key string, ref reference) (string, error) {
	info := ref.info
	if ref.showsLoads && lacksLoadColumn(info) {
		key += " @loads" // a view may read the same table with *
		loads := schema.Field{Name: naming.LoadColumn, Type: arrow.PrimitiveTypes.Int64, Nullable: true}
		info.Schema.Fields = append(slices.Clip(info.Schema.Fields), loads)
	}

	known := r.names[key] != ""
	if known && !r.separate {
		return r.names[key], nil
	}
	r.copied = r.copied || known
	r.names[key] = r.newName(key)
	return r.names[key], r.addTable(ctx, r.names[key], &table{info: info, rows: info.Rows, paths: ref.paths})
}

// lacksLoadColumn reports whether a table can have the hidden column naming.LoadColumn, and has no other of that name.
func lacksLoadColumn(info wire.TableInfo) bool {
	return info.Kind == wire.KindTable && info.Schema.Schema().Index(naming.LoadColumn) < 0
}

// newName returns a name for a relation that differs from all others, even if case is ignored: orders, then
// "orders @(2)".
func (r *relations) newName(name string) string {
	r.uses[ident.Fold(name)]++
	if n := r.uses[ident.Fold(name)]; n > 1 {
		return fmt.Sprintf("%s @(%d)", name, n) // table names have no @
	}
	return name
}

func (r *relations) addTable(ctx context.Context, name string, t *table) error {
	if err := r.conn.AddTable(name, r.duckTable(ctx, t)); err != nil {
		return fault.Errorf(fault.Unsupported, "table %q: %w", t.info.Name, err)
	}
	t.name = name
	r.tables[ident.Fold(name)] = t
	t.source.Info = t.info
	r.sources[name] = pushdown.Source{Table: &t.source}
	return nil
}

// installedView is a view as DuckDB knows it.
type installedView struct {
	name    string
	columns []string // nil: the names of its query
	query   syntax.Stmt
}

// install defines or redefines a view in DuckDB.
func (r *relations) install(name string, columns []string, query syntax.Stmt) error {
	if err := r.conn.AddView(name, columns, syntax.Format(query)); err != nil {
		return err
	}
	r.installed[ident.Fold(name)] = installedView{name, columns, query}
	return nil
}

// addAll registers the remaining tables and views, so that DuckDB's catalog lists them. It skips views that cannot be
// read.
func (r *relations) addAll(ctx context.Context) error {
	r.separate = false
	for _, info := range r.all {
		if r.uses[ident.Fold(info.Name)] > 0 {
			continue
		}
		if _, err := r.relationOf(ctx, reference{
			TableRef: syntax.NewTable(info.Name),
			info:     info,
		}); err != nil && info.View == nil {
			return err
		}
	}
	return nil
}
