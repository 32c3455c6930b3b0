package catalog

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// constraintTable lists primary keys and checks. The condition of a primary key is its column list.
func (d *definer) constraintTable() duck.Table {
	var rows [][]any
	for _, o := range d.objects {
		if key := o.info.Options.PrimaryKey; len(key) > 0 {
			rows = append(rows, []any{
				o.constraints[0], o.oid, o.info.PrimaryKeyName(), "p", columnList(key), o.positions(key),
			})
		}
		for i, check := range o.info.Options.Checks {
			condition := portable(check.Condition.String())
			rows = append(rows, []any{
				o.constraints[1+i], o.oid, check.Name, "c", condition, o.positions(columnsIn(check.Condition)),
			})
		}
	}
	names := []string{"oid", "relid", "name", "kind", "condition", "keys"}
	return tableOf(names, []arrow.DataType{integers, integers, texts, texts, texts, texts}, rows)
}

func columnsIn(condition *expr.Expr) (names []string) {
	expr.Walk(condition, func(e *expr.Expr) bool {
		if e.Op == expr.Column && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
		return true
	})
	return names
}

// positions returns the numbers of columns as the text of a list.
func (o object) positions(columns []string) string {
	var numbers []string
	for _, name := range columns {
		numbers = append(numbers, fmt.Sprint(o.info.Schema.Schema().Index(name)+1))
	}
	return "[" + strings.Join(numbers, ",") + "]"
}

func columnList(columns []string) string {
	var names []string
	for _, name := range columns {
		names = append(names, identifier(name))
	}
	return strings.Join(names, ", ")
}

// reserved has the reserved words of PostgreSQL.
var reserved = strings.Fields(`
	all analyse analyze and any array as asc asymmetric authorization binary both case cast check collate collation
	column concurrently constraint create cross default deferrable desc distinct do else end except false fetch for
	foreign freeze from full grant group having ilike in initially inner intersect into is isnull join lateral leading
	left like limit localtime localtimestamp natural not notnull null offset on only or order outer overlaps placing
	primary references returning right select similar some symmetric table tablesample then to trailing true union
	unique user using variadic verbose when where window with`)

// identifier quotes a name if PostgreSQL needs that.
func identifier(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_0123456789") != "" || name < "_" ||
		slices.Contains(reserved, name) {
		return syntax.QuoteName(name)
	}
	return name
}

func tableOf(names []string, types []arrow.DataType, rows [][]any) duck.Table {
	return table(names, types, len(rows), func([]int) (iter.Seq[[]any], error) { return slices.Values(rows), nil })
}

// portable returns a stored expression in PostgreSQL's spelling.
func portable(text string) string { return dialect.Portable(syntax.First(text)).String() }

// portableDefault returns a column's default in PostgreSQL's spelling. Only DuckDB may have the syntax of a compound
// constant, such as INTERVAL 1 DAY, so that is replaced by its value.
func portableDefault(f schema.Field) string {
	st := syntax.First(f.Default.SQL)
	isSimple := len(st.Tokens) == 1 || (len(st.Tokens) == 2 && st.IsSymbol(0, "-"))
	if f.Default.Value == "" || (isSimple && !arrow.IsNested(f.Type.ID())) {
		return portable(f.Default.SQL)
	}
	constant, err := f.Defaults(memory.DefaultAllocator, 1, time.Time{})
	if t, _ := schema.ResultType(f.Type); err != nil || constant.IsNull(0) || !arrow.TypeEqual(t, f.Type) {
		return portable(f.Default.SQL)
	}
	text := value.Style{Zone: time.UTC, ExtraFloatDigits: 1}.Cells(constant, value.TextFormat)(nil, 0)
	return syntax.QuoteText(string(text))
}
