package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// limitStrings rewrites LIMIT '5' as LIMIT 5, which the node's engine accepts, and likewise OFFSET.
func limitStrings(_ *translator, l *syntax.Limit) syntax.Node {
	l.Count = unquotedCount(l.Count)
	l.Offset = unquotedCount(l.Offset)
	return l
}

func unquotedCount(x syntax.Expr) syntax.Expr {
	if c, ok := x.(*syntax.Cast); ok && c.Style != syntax.CastPrefix {
		c.X = unquotedCount(c.X)
	}
	text, _ := syntax.StringValue(x)
	if _, err := strconv.ParseUint(text, 10, 63); err != nil {
		return x
	}
	return syntax.NewNumber(text)
}

// tableQuery rewrites TABLE t as SELECT * FROM t, so that the other rules need to know only one form.
func tableQuery(_ *translator, q *syntax.TableQuery) syntax.Node {
	q.Table.Role = syntax.Source
	return syntax.SelectAll(q.Table)
}

// samplePercentage gives TABLESAMPLE SYSTEM (5) its unit, which would be rows in DuckDB.
func samplePercentage(t *translator, size *syntax.SampleSize) syntax.Node {
	keywords := strings.Join(syntax.Identifiers(t.Parent().Pos().Written()), " ")
	isStandard := strings.HasPrefix(keywords, "tablesample system") ||
		strings.HasPrefix(keywords, "tablesample bernoulli")
	if isStandard && size.Unit == "" {
		size.Unit = "PERCENT"
	}
	return size
}

// lockingClause refuses FOR UPDATE and FOR SHARE.
func lockingClause(t *translator, q *syntax.Query) syntax.Node {
	if q.Locking == nil {
		return q
	}
	clause := strings.ToUpper(syntax.Canonical(q.Locking))
	return t.Fail(unsupported("%.80s is not supported, because rows cannot be locked", clause).
		WithHint("omit the clause: concurrent changes of a row fail with SQLSTATE 40001; retry them"))
}

// unnestArrays translates unnest with several arrays in FROM, which DuckDB lacks:
//
//	FROM unnest(a, b)
//	FROM (SELECT unnest(a) AS "unnest", unnest(b) AS "unnest")
func unnestArrays(_ *translator, f *syntax.TableFunction) syntax.Node {
	arrays := rewrite.Arguments(f.Call, "unnest")
	if len(arrays) < 2 || rewrite.Is[*syntax.NamedArg](arrays[1]) {
		return f
	}

	rows := &syntax.Select{}
	for _, x := range arrays {
		item := &syntax.SelectItem{X: syntax.NewCall("unnest", x), Alias: syntax.QuotedIdent("unnest")}
		rows.Items = append(rows.Items, item)
	}
	if f.Ordinality {
		number := syntax.NewCall("row_number")
		number.Over = &syntax.Window{}
		rows = syntax.SelectAll(&syntax.DerivedTable{Query: syntax.NewQuery(rows)})
		rows.Items = append(rows.Items, syntax.NewItem(number, "ordinality"))
	}
	return &syntax.DerivedTable{Lateral: f.Lateral, Query: syntax.NewQuery(rows), Alias: f.Alias, Sample: f.Sample}
}

// nullOrder makes nulls the largest values. DuckDB puts them last in both directions.
func nullOrder(t *translator, key *syntax.OrderItem) syntax.Node {
	if key.Direction == "DESC" && key.Nulls == "" && !isWithinGroup(t.Parent(), key) {
		key.Nulls = "FIRST"
	}
	return key
}

// portableNullOrder is the inverse of nullOrder.
func portableNullOrder(at *rewrite.Cursor, key *syntax.OrderItem) syntax.Node {
	switch {
	case key.Direction != "DESC" || isWithinGroup(at.Parent(), key):
	case key.Nulls == "FIRST":
		key.Nulls = ""
	default:
		key.Nulls = "LAST"
	}
	return key
}

// isWithinGroup reports whether a sort key belongs to an aggregate such as percentile_cont, which ignores nulls.
func isWithinGroup(parent syntax.Node, key *syntax.OrderItem) bool {
	call, ok := parent.(*syntax.Call)
	return ok && slices.Contains(call.WithinGroup, key)
}

// selectedBy returns the place of the select item that a key of ORDER BY or GROUP BY names or numbers, or else the key.
func selectedBy(key *syntax.Expr, items []*syntax.SelectItem) *syntax.Expr {
	name, isName := (*key).(*syntax.ColumnRef)
	position := literalOf(*key, syntax.NumberLiteral)
	for i, item := range items {
		switch {
		case expandsToColumns(item.X):
			position = nil
		case isName && name.Path.Is(item.Alias.Name), position != nil && position.Value == strconv.Itoa(i+1):
			return &item.X
		}
	}
	return key
}
