package catalog

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// constraint is a row of pg_constraint.
type constraint struct {
	oid          int64
	index        int64  // the OID of its own index, or of the referenced one
	name, kind   string // kind is contype
	definition   string // of a check, only its condition
	columns      []string
	deferral     wire.Deferral
	isUnenforced bool

	foreignKey wire.ForeignKey
	referenced object
}

// constraintTable lists primary keys, UNIQUE constraints, checks and foreign keys.
func (d *definer) constraintTable() duck.Table {
	tables := map[string]object{}
	for _, o := range d.objects {
		tables[o.info.Name] = o
	}

	var rows [][]any
	for _, o := range d.objects {
		for _, c := range slices.Concat(o.keysAndChecks(), d.foreignKeys(o, tables)) {
			k := c.foreignKey
			rows = append(rows, []any{
				c.oid, o.oid, c.index, c.referenced.oid,
				c.name, c.kind, c.definition, o.positions(c.columns), c.referenced.positions(k.Referenced),
				string(cmp.Or(k.OnUpdate, "NO ACTION")), string(cmp.Or(k.OnDelete, "NO ACTION")),
				k.MatchFull, !c.isUnenforced, !c.isUnenforced && !k.NotValid,
				c.deferral.IsDeferrable, c.deferral.IsDeferred,
			})
		}
	}
	names := []string{
		"oid", "relid", "indexid", "refid",
		"name", "kind", "definition", "keys", "refkeys", "on_update", "on_delete",
		"match_full", "is_enforced", "is_valid", "is_deferrable", "is_deferred",
	}
	types := []arrow.DataType{
		integers, integers, integers, integers,
		texts, texts, texts, texts, texts, texts, texts,
		bools, bools, bools, bools, bools,
	}
	return tableOf(names, types, rows)
}

func (o object) keysAndChecks() (all []constraint) {
	for _, i := range o.indexes() {
		if !i.IsConstraint {
			continue
		}
		oid := o.indexOIDs[i.Name]
		c := constraint{oid: oid, index: oid, name: i.Name, kind: "u", columns: i.Columns(), deferral: i.Deferral}
		c.definition = sql.FormatUnique(i.Index, identifier)
		c.isUnenforced = !i.isPrimary && i.EnforcedSince == 0
		if i.isPrimary {
			c.kind = "p"
			c.definition = "PRIMARY KEY (" + columnList(c.columns) + ")"
		}
		all = append(all, c)
	}
	for _, check := range o.info.Options.Checks {
		all = append(all, constraint{
			oid:        o.constraintOIDs[check.Name],
			name:       check.Name,
			kind:       "c",
			definition: portable(check.Condition.String()),
			columns:    columnsIn(check.Condition),
		})
	}
	return all
}

// foreignKeys omits a key whose referenced table is hidden from the caller.
func (d *definer) foreignKeys(o object, tables map[string]object) (all []constraint) {
	for _, k := range o.info.Options.ForeignKeys {
		referenced := tables[k.Table]
		index := referenced.info.KeyOn(k.Referenced)
		if index == "" {
			continue
		}
		all = append(all, constraint{
			oid:          o.constraintOIDs[k.Name],
			index:        referenced.indexOIDs[index],
			name:         k.Name,
			kind:         "f",
			definition:   sql.FormatForeignKey(k, d.shownName(referenced, tables), identifier),
			columns:      k.Columns,
			deferral:     k.Deferral,
			isUnenforced: k.EnforcedSince == 0,
			foreignKey:   k,
			referenced:   referenced,
		})
	}
	return all
}

// shownName returns a table's name as SQL, with its schema unless the search path finds the table.
func (d *definer) shownName(o object, tables map[string]object) string {
	setting := d.session.Settings["search_path"]
	for _, schema := range SearchPath(setting) {
		first, exists := tables[naming.JoinName(schema, o.name)]
		if !exists {
			continue
		}
		if first.oid == o.oid && strings.Contains(setting, schema) { // pg_dump's path is empty
			return identifier(o.name)
		}
		break
	}
	return o.qualifiedName()
}

func (o object) qualifiedName() string { return identifier(o.schema) + "." + identifier(o.name) }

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
	return numberList(columns, func(name string) int { return o.info.Schema.Schema().Index(name) + 1 })
}

// numberList returns the text of a list with a number for each item.
func numberList[T any](items []T, numberOf func(T) int) string {
	var numbers []string
	for _, item := range items {
		numbers = append(numbers, strconv.Itoa(numberOf(item)))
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

// portable returns a stored expression in PostgreSQL's spelling. Any other text, such as "", stays as it is.
func portable(text string) string {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return text
	}
	return dialect.Portable(x)
}

// isLiteral reports whether a stored expression is one literal, with or without a sign.
func isLiteral(text string) bool {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return false
	}
	if sign, ok := x.(*syntax.Unary); ok && sign.Op == "-" {
		x = sign.X
	}
	_, ok := x.(*syntax.Literal)
	return ok
}

// portableDefault returns a column's default in PostgreSQL's spelling. Only DuckDB may have the syntax of a compound
// constant, such as INTERVAL 1 DAY, so that is replaced by its value.
func portableDefault(f schema.Field) string {
	if f.Default.Value == "" || (isLiteral(f.Default.SQL) && !arrow.IsNested(f.Type.ID())) {
		return portable(f.Default.SQL)
	}
	constant, err := convert.Defaults(memory.DefaultAllocator, f, 1, time.Time{})
	if t, _ := schema.ResultType(f.Type); err != nil || constant.IsNull(0) || !arrow.TypeEqual(t, f.Type) {
		return portable(f.Default.SQL)
	}
	text := value.Style{Zone: time.UTC, ExtraFloatDigits: 1}.Cells(constant, value.TextFormat)(nil, 0)
	return syntax.QuoteText(string(text))
}
