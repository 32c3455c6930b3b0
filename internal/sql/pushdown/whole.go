package pushdown

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ErrNeedsDuckDB is the error of Whole for a statement whose syntax or names the engine does not know.
var ErrNeedsDuckDB = errors.New("the statement needs DuckDB")

// maxTextBytes limits a statement with its views for Whole. It also ends a cycle of views.
const maxTextBytes = 64 << 10

// Resolve returns a statement with its tables and views, for Whole. It leaves out the names that find does not know,
// and references to other versions.
func Resolve(statement string, find func(name string) (wire.TableInfo, bool)) *Text {
	left := maxTextBytes
	return resolve(statement, find, &left)
}

func resolve(query string, find func(string) (wire.TableInfo, bool), left *int) *Text {
	t := &Text{Sources: map[int]Source{}}
	*left -= len(query)
	if *left < 0 {
		return t
	}

	t.Original = syntax.First(query)
	for _, ref := range t.Original.Tables() {
		if *left < 0 {
			break
		}
		info, found := find(wire.JoinName(ref.Schema, ref.Name))
		switch {
		case !found || ref.Database != "" || ref.TimeTravel != nil || ref.Role != syntax.Source:
		case info.View != nil && info.View.Stopped != nil:
		case info.View != nil:
			view := resolve(info.View.Query, find, left)
			view.Columns = info.View.Columns
			t.Sources[ref.Start] = Source{Name: ref, View: view}
		default:
			t.Sources[ref.Start] = Source{Name: ref, Table: &Table{Info: info}}
		}
	}
	return t
}

// nested is a query as it was written, before a relation around it has changed or merged it.
type nested struct {
	r       relation
	columns []column
}

// Whole returns one query for the statement that starts at token first, with its small sides, or one query for each
// branch of a UNION ALL. DuckDB does not see the statement, so every part must be valid, even a column that nothing
// reads. After any error, DuckDB must decide.
func (p *Planner) Whole(ctx context.Context, t *Text, first int) (queries []*expr.Query, err error) {
	p.begin(ctx)
	outermost := t.branches(span{first, len(t.Original.Tokens)})
	var planned []nested
	var included []*block
	for _, b := range outermost {
		p.whole = b
		r, columns := p.subquery(b)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if r == nil || (len(outermost) > 1 && !r.summarizes()) {
			return nil, ErrNeedsDuckDB
		}
		planned = append(planned, nested{*r, columns})
		included = append(included, r.blocks...)
	}
	if planned == nil || !t.isCoveredBy(included) {
		return nil, ErrNeedsDuckDB
	}
	for _, n := range p.nested {
		if err := p.check(ctx, n); err != nil {
			return nil, err
		}
	}

	for _, n := range planned {
		q, err := p.lower(ctx, &n.r, itemsOf(n.columns), true)
		if err != nil {
			return nil, err
		}
		q.Subquery = false
		p.setSession(q)
		queries = append(queries, q)
	}
	if len(queries) > 1 {
		err = p.checkBranches(ctx, queries)
	}
	return queries, err
}

// isCoveredBy reports whether blocks includes every SELECT of the text and of the views that it reads.
func (t *Text) isCoveredBy(blocks []*block) bool {
	for i, token := range t.Original.Tokens {
		startsHere := func(b *block) bool { return b.text == t && b.start == i }
		if (token.Is("select") && !slices.ContainsFunc(blocks, startsHere)) || (token.Is("with") && !t.isPlainWith(i)) {
			return false
		}
	}
	for _, source := range t.Sources {
		if source.View != nil && !source.View.isCoveredBy(blocks) {
			return false
		}
	}
	return true
}

// isPlainWith reports whether the keyword WITH at token i is part of a type, or introduces a list of name AS (SELECT …)
// with different names.
func (t *Text) isPlainWith(i int) bool {
	s := t.Original
	if s.Is(i+1, "time", "zone") {
		return true
	}
	seen := map[string]bool{}
	for ; s.Is(i, "with") || s.IsSymbol(i, ","); i = s.Closing(i+3) + 1 {
		if !s.Is(i+2, "as") || !s.IsSymbol(i+3, "(") || (!s.Is(i+4, "select") && !s.Is(i+4, "with")) ||
			!t.isName(i+1) || seen[strings.ToLower(s.Tokens[i+1].Value())] {
			return false
		}
		seen[strings.ToLower(s.Tokens[i+1].Value())] = true
	}
	return s.Is(i, "select")
}

// isName reports whether token i is an identifier in any place.
func (t *Text) isName(i int) bool {
	e := t.parts.Expr(i, i+1)
	return e != nil && e.Op == expr.Column && !reserved[t.Original.Word(i)]
}

// reserved has the keywords of DuckDB that the engine's parser accepts as names, but that cannot name a table.
var reserved = syntax.WordSet(`
	ANALYSE ANALYZE ANTI ANY ARRAY ASOF ASYMMETRIC AT AUTHORIZATION BINARY BOTH CAST CHECK COLLATE COLLATION COLUMN
	CONCURRENTLY CONSTRAINT CREATE CROSS DEFAULT DEFERRABLE DESCRIBE DO END FETCH FOR FOREIGN FREEZE FULL GENERATED GLOB
	GRANT INITIALLY INNER INTO ISNULL LAMBDA LATERAL LEADING LEFT MAP NATURAL NOTNULL OFFSET ONLY OUTER OVERLAPS PIVOT
	PIVOT_LONGER PIVOT_WIDER PLACING POSITIONAL PRIMARY QUALIFY RECURSIVE REFERENCES RETURNING RIGHT SEMI SHOW SIMILAR
	SOME STRUCT SUMMARIZE SYMMETRIC TABLE TABLESAMPLE TO TRAILING TRY_CAST UNIQUE UNPACK UNPIVOT USING VARIADIC VERBOSE
	WINDOW WITH`)

// check has the engine bind all columns of a subquery, without reading rows.
func (p *Planner) check(ctx context.Context, n nested) error {
	if hasDuplicateNames(n.columns) {
		return ErrNeedsDuckDB
	}
	if n.r.isPlain() && all(n.columns, func(c column) bool { return isColumn(c.value) }) {
		return nil
	}

	dry := Planner{Scan: p.Scan, TimeZone: p.TimeZone, Now: p.Now, SchemaOnly: true}
	q, err := dry.lower(ctx, &n.r, itemsOf(n.columns), true)
	if err == nil {
		_, err = dry.readAll(ctx, q)
	}
	return err
}

func itemsOf(columns []column) (items []expr.Item) {
	for _, c := range columns {
		items = append(items, expr.Item{Expr: c.value, Name: c.name})
	}
	return items
}
