package lake

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// withView adds a view that is being created to all, replacing any table or view with the same name.
func withView(all []wire.TableInfo, created *wire.View) []wire.TableInfo {
	if created == nil {
		return all
	}
	others := slices.DeleteFunc(all, func(v wire.TableInfo) bool { return v.Name == created.Name })
	return append(others, wire.TableInfo{Name: created.Name, View: created})
}

// viewError is the reason why a view cannot be read. Views that read the broken view pass it on unchanged.
type viewError struct{ error }

func (e viewError) Unwrap() error { return e.error }

// addView registers a view after its dependencies, and returns the name of its relation.
func (r *relations) addView(ctx context.Context, info wire.TableInfo) (string, error) {
	if r.names[info.Name] != "" || r.broken[info.Name] != nil {
		return r.names[info.Name], r.broken[info.Name]
	}

	if info.View.Stopped != nil {
		return "", viewError{info.View.Stopped}
	}
	if info.View.IsBarrier {
		return r.addOwnerView(ctx, info.Name)
	}
	name := r.newName(info.Name)
	r.broken[info.Name] = viewError{fault.Errorf(fault.InvalidArgument, "view %q refers to itself", info.Name).
		WithHint("CREATE OR REPLACE VIEW %s AS …", syntax.QuoteName(info.Name))} // until it is defined
	err := r.defineView(ctx, name, info.View)
	if _, passedOn := errors.AsType[viewError](err); err != nil && !passedOn {
		e := fault.FromError(faultOf(err))
		state := ""
		if info.View.ID != "" && isKind(err, "Binder") { // its query was valid when it was stored
			state = " is stopped"
		}
		err = viewError{fault.Errorf(e.Code, "view %q%s: %s", info.Name, state, e.Message).WithHint("%s", e.Hint)}
	}

	r.broken[info.Name] = err
	if err == nil {
		r.names[info.Name] = name
	}
	return name, err
}

// addOwnerView registers a view that runs as its owner as a table, whose rows the node computes.
func (r *relations) addOwnerView(ctx context.Context, name string) (string, error) {
	info, err := r.engine.node.Table(ctx, name, expr.At{})
	if err != nil {
		return "", viewError{err}
	}
	info.View = nil
	info.Restricted = true
	return r.addReference(ctx, name, reference{info: info})
}

// maxViewReferences limits the expansion of a view. Layers of views multiply it, and DuckDB cannot be interrupted while
// it binds them, which it does for every listing of columns.
const maxViewReferences = 4096

// maxStatementReferences is the same limit for all views of a statement together.
const maxStatementReferences = 4 * maxViewReferences

func (r *relations) defineView(ctx context.Context, name string, v *wire.View) error {
	w, err := newRewrite(parseText(v.Query))
	if err != nil {
		return err
	}
	if w.explain != nil {
		return duck.ErrOnlyReads
	}
	if err := r.resolveNames(ctx, w); err != nil {
		return err
	}
	if w.references > maxViewReferences {
		return fault.Errorf(fault.LimitExceeded, "it expands to more than %d tables and views", maxViewReferences).
			WithHint("replace a view that it reads repeatedly by a materialized view")
	}
	r.sizes[name] = w.references
	if err := r.editTimes(w, nil); err != nil {
		return err
	}

	defined := view{name, v.Columns, w}
	err = r.installView(defined)
	if err == nil {
		r.views = append(r.views, defined)
		w.text.Columns = v.Columns
		r.sources[name] = pushdown.Source{View: w.text}
	}
	return cmp.Or(w.restoreError(r.missing(ctx, err, w), false), w.refusal)
}

// view is a view that DuckDB knows as the relation name.
type view struct {
	name    string
	columns []string // nil: the names of its query
	rewrite *rewrite
}

// installView defines or redefines a view in DuckDB.
func (r *relations) installView(v view) error {
	query := v.rewrite.tree()
	err := r.install(v.name, v.columns, query)
	if err == nil && !r.now.IsZero() {
		err = r.freezeTime(v.name, query)
	}
	return err
}

// freezeTime redefines a view with the statement's time for now() and its relatives. The columns keep their names.
func (r *relations) freezeTime(name string, query syntax.Stmt) error {
	frozen := sql.FreezeTime(query, r.now)
	if syntax.Format(frozen) == syntax.Format(query) {
		return nil
	}
	columns, err := r.conn.Describe(selectAll(name))
	if err != nil {
		return err
	}
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return r.install(name, names, frozen)
}
