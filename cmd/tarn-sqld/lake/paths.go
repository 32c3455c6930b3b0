package lake

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB asks a table for whole columns. If a SELECT uses a nested or JSON column only through paths, the relation gets
// a hidden column for each path, which the nodes read alone:
//
//	SELECT md5(doc ->> 'user'), bit_count(cardinality(labels)) FROM events
//	SELECT md5("@path 1"), bit_count("@path 2") FROM events
//
// A path is null for a null and never fails, so it makes no difference for which rows it is computed.

// pathColumn is such a hidden column.
type pathColumn struct {
	field arrow.Field
	value *expr.Expr
	nodes []syntax.Expr // that it replaces
}

// findPaths sets the paths of the references that a statement reads directly.
func (r *relations) findPaths(ctx context.Context, s syntax.Stmt, refs []reference) {
	isNested := func(f schema.Field) bool { return arrow.IsNested(f.Type.ID()) || schema.IsJSON(f.Type) }
	mayHavePaths := func(ref reference) bool {
		return ref.info.View == nil && ref.AsOf == nil && slices.ContainsFunc(ref.info.Schema.Fields, isNested)
	}
	if !slices.ContainsFunc(refs, mayHavePaths) || sql.ReadsUnnamedColumns(s) {
		return
	}

	readers := selectsByTable(s)
	count := 0
	for i, ref := range refs {
		if !mayHavePaths(ref) || readers[ref.TableRef] == nil {
			continue
		}
		var paths []*pathColumn
		for _, f := range ref.info.Schema.Fields {
			if isNested(f) {
				finder := pathFinder{parts: sql.NewParts(nil), qualifier: ref.qualifier, column: f}
				paths = append(paths, finder.find(readers[ref.TableRef])...)
			}
		}
		for _, p := range paths {
			count++
			p.field = arrow.Field{Name: fmt.Sprint("@path ", count), Nullable: true}
		}
		if len(paths) > 0 && r.engine.setPathTypes(ctx, ref, paths) == nil {
			refs[i].paths = paths
		}
	}
}

// selectsByTable returns the SELECT in whose FROM clause each table is, with its ORDER BY.
func selectsByTable(s syntax.Stmt) map[*syntax.TableRef][]syntax.Node {
	readers := map[*syntax.TableRef][]syntax.Node{}
	var add func(from syntax.FromItem, nodes []syntax.Node)
	add = func(from syntax.FromItem, nodes []syntax.Node) {
		switch from := from.(type) {
		case *syntax.TableRef:
			readers[from] = nodes
		case *syntax.JoinedTable:
			add(from.Left, nodes)
			add(from.Right, nodes)
		}
	}
	for query := range syntax.All[*syntax.Query](s) {
		body, isSelect := query.Body.(*syntax.Select)
		if !isSelect || (query != s && slices.ContainsFunc(body.Items, isNamedByText)) {
			continue
		}
		nodes := []syntax.Node{body}
		for _, item := range query.OrderBy {
			nodes = append(nodes, item)
		}
		for _, from := range body.From {
			add(from, nodes)
		}
	}
	return readers
}

// isNamedByText reports whether a column of a subquery has the text of its expression as its name, which an edit would
// change.
func isNamedByText(item *syntax.SelectItem) bool {
	_, isColumn := item.X.(*syntax.ColumnRef)
	return !isColumn && item.Alias.Name == ""
}

// pathFinder finds the paths into one column of a table.
type pathFinder struct {
	parts     *sql.Parts
	qualifier string // of the table
	column    schema.Field
}

// find returns the paths in the nodes of a SELECT, or nil if the column's name has any other use there.
func (f pathFinder) find(nodes []syntax.Node) (paths []*pathColumn) {
	otherUses := 0
	visit := func(n syntax.Node) bool {
		x, isExpr := n.(syntax.Expr)
		call, isCall := n.(*syntax.Call)
		if _, isSubquery := n.(*syntax.Query); isSubquery || (isCall && call.Name.Is("alias")) {
			return false
		}
		if !isExpr || !startsLikePath(x) {
			return true
		}
		value := f.resolve(f.parts.Expr(x))
		if value == nil || value.Op == expr.Column || isJSONStep(value) {
			return true
		}

		otherUses--
		at := slices.IndexFunc(paths, func(p *pathColumn) bool { return p.value.String() == value.String() })
		if at < 0 {
			at = len(paths)
			paths = append(paths, &pathColumn{value: value})
		}
		paths[at].nodes = append(paths[at].nodes, x)
		return false
	}
	for _, n := range nodes {
		for name := range syntax.All[*syntax.Ident](n) {
			if ident.Equal(name.Name, f.column.Name) {
				otherUses++
			}
		}
	}
	if otherUses == 0 {
		return nil
	}
	for _, n := range nodes {
		syntax.Inspect(n, visit)
	}
	if otherUses > 0 {
		return nil
	}
	return paths
}

// startsLikePath spares the lowering of expressions that cannot be paths.
func startsLikePath(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.ColumnRef, *syntax.Subscript, *syntax.Field:
		return true
	case *syntax.Binary:
		return x.Op == "->>"
	case *syntax.Call:
		return x.Name.Is("len", "length", "cardinality", "json_extract_string", "struct_extract")
	}
	return false
}

func isJSONStep(e *expr.Expr) bool { return e.Op == expr.Call && e.Name == "json_extract" }

// resolve returns an expression over the stored column, or nil unless it is the column or a path into it.
func (f pathFinder) resolve(e *expr.Expr) *expr.Expr {
	if e == nil {
		return nil
	}
	if e.Op == expr.Column {
		return f.resolveName(f.parts.Path(e))
	}

	isJSON := e.Op == expr.Call && (e.Name == "json_extract" || e.Name == "json_extract_string")
	isCall := e.Op == expr.Call && slices.Contains([]string{"struct_extract", "length", "cardinality"}, e.Name)
	if !isJSON && !isCall && e.Op != expr.Subscript {
		return nil
	}
	isVariable := func(arg *expr.Expr) bool { return arg.Op != expr.Literal }
	operand := f.resolve(e.Args[0])
	if operand == nil || slices.ContainsFunc(e.Args[1:], isVariable) {
		return nil
	}
	isDocument := isJSONStep(operand) || (operand.Op == expr.Column && schema.IsJSON(f.column.Type))
	if isJSON != isDocument { // any other text may be malformed
		return nil
	}
	path := *e
	path.Args = append([]*expr.Expr{operand}, e.Args[1:]...)
	return &path
}

func (f pathFinder) resolveName(names []string) *expr.Expr {
	if len(names) > 1 && ident.Equal(names[0], f.qualifier) {
		names = names[1:]
	}
	if !ident.Equal(names[0], f.column.Name) {
		return nil
	}
	path := expr.Col(f.column.Name)
	for _, field := range names[1:] {
		path = completeNamed(expr.Call, "struct_extract", path, expr.Str(field))
	}
	return path
}

// setPathTypes asks the node for the types of paths. It fails if the engine lacks one of them.
func (e *Engine) setPathTypes(ctx context.Context, ref reference, paths []*pathColumn) error {
	q := &expr.Query{Table: ref.info.Name, At: ref.info.At(), Limit: new(int64)}
	for _, p := range paths {
		q.Select = append(q.Select, expr.Item{Expr: p.value, As: p.field.Name})
	}
	columns, batches, err := e.start(ctx, q)
	if err != nil {
		return err
	}
	for i, p := range paths {
		p.field.Type = columns.Field(i).Type
	}
	for _, err = range batches {
	}
	return err
}

// readPaths edits a statement to read the hidden columns of the tables that DuckDB scans. It reports whether there are
// any.
func (r *relations) readPaths(w *rewrite) (isEdited bool) {
	replaced := map[syntax.Expr]bool{}
	for _, t := range r.tables {
		for _, p := range t.paths {
			if t.source.Pushed {
				break
			}
			for _, x := range p.nodes {
				replaced[x] = true
				w.text.Replace(x, syntax.NewColumn(p.field.Name))
			}
		}
	}
	if len(replaced) == 0 {
		return false
	}

	for item := range syntax.All[*syntax.SelectItem](w.original) {
		column, isName := item.X.(*syntax.ColumnRef)
		if isName && replaced[column] && item.Alias.Name == "" { // other clauses may use its name
			w.text.Edit(item, func(n syntax.Node) syntax.Node {
				n.(*syntax.SelectItem).Alias = column.Path.Last()
				return n
			})
		}
	}
	return true
}
