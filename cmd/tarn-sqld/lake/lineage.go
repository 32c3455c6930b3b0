package lake

import (
	"slices"
	"strings"
	"unicode"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// tableColumn is a column of a table that a statement reads.
type tableColumn struct {
	table *table
	index int
}

func (c tableColumn) name() string { return c.table.info.Schema.Fields[c.index].Name }

func (c tableColumn) dataType() arrow.DataType { return c.table.info.Schema.Fields[c.index].Type }

// lineage relates a column of a query to the columns of tables. It is immutable, and nil if nothing is known.
//
//	SELECT id FROM t WHERE f(x)     sources: t.id    prunable: t.id
//	SELECT id FROM t LIMIT 5        sources: t.id    prunable: none, because a filter would change the five rows
type lineage struct {
	domain domain

	sources   []tableColumn // each has all values of the column
	constants []*expr.Expr  // if not nil, these include all values except null
	addsNulls bool          // the column may have a null that its sources or constants lack

	// A condition on the column's value may also filter the scan of a prunable column. That removes exactly the rows
	// that fail the condition, or only some of them if the column comes from a union.
	prunable []tableColumn
	inUnion  bool
}

// domain names the types whose values compare without a conversion that could change their equality or order.
type domain string

const integerDomain domain = "integer"

var stringDomain = domainOf(arrow.BinaryTypes.String)

// domainOf returns "" for a type whose values the nodes may compare differently from DuckDB.
func domainOf(t arrow.DataType) domain {
	switch {
	case arrow.IsInteger(t.ID()):
		return integerDomain
	case isListable(t) || t.ID() == arrow.FLOAT32 || t.ID() == arrow.FLOAT64:
		return domain(t.String())
	}
	return ""
}

// unprunable returns the lineage above an operator whose result depends on all its input rows.
func (l *lineage) unprunable(addsNulls bool) *lineage {
	if l == nil {
		return nil
	}
	return &lineage{domain: l.domain, sources: l.sources, constants: l.constants, addsNulls: l.addsNulls || addsNulls}
}

// maxRelated limits the sources and the prunable columns of a lineage. Any part of them is also true.
const maxRelated = 16

func related(x, y []tableColumn) []tableColumn {
	all := slices.Clone(x)
	for _, c := range y {
		if len(all) < maxRelated && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all
}

// equated returns the lineage of two columns of one domain, in the rows where they are equal.
func equated(x, y *lineage) *lineage {
	both := &lineage{
		domain:    x.domain,
		sources:   related(x.sources, y.sources),
		constants: x.constants,
		prunable:  related(x.prunable, y.prunable),
		inUnion:   x.inUnion || y.inUnion,
	}
	if both.constants == nil {
		both.constants = y.constants
	}
	return both
}

// united returns the lineage of a column of a UNION.
func united(x, y *lineage) *lineage {
	if x == nil || y == nil || x.domain != y.domain {
		return nil
	}
	return &lineage{domain: x.domain, prunable: related(x.prunable, y.prunable), inUnion: true}
}

// scopeColumn is a column of a FROM item or of a query's result. Its names are folded.
type scopeColumn struct {
	table, name string
	hidden      bool // by USING: it needs a qualifier
	lineage     *lineage
	origin      tableColumn // from which it is copied, if any
}

// columnList has the columns of a FROM item or of a query's result.
type columnList struct {
	columns []scopeColumn
	tables  []string // the names of the FROM items
	open    bool     // it has further columns, which are unknown; in a result, they come last
}

var unknownColumns = columnList{open: true}

// beside returns the columns of both lists. It copies them.
func (l columnList) beside(other columnList) columnList {
	return columnList{
		slices.Concat(l.columns, other.columns), slices.Concat(l.tables, other.tables), l.open || other.open,
	}
}

func (l columnList) unprunable(addsNulls bool) columnList {
	l.columns = slices.Clone(l.columns)
	for i, c := range l.columns {
		l.columns[i].lineage = c.lineage.unprunable(addsNulls)
	}
	return l
}

// named returns a result as a FROM item. names renames its first columns.
func (l columnList) named(table string, names []string) columnList {
	item := columnList{tables: []string{ident.Fold(table)}, open: l.open}
	seen := map[string]bool{}
	for i := range max(len(l.columns), len(names)) {
		c := at(l.columns, i)
		c.table = item.tables[0]
		if i < len(names) {
			c.name = ident.Fold(names[i])
		}
		if c.name != "" && seen[c.name] { // DuckDB renames it, and perhaps later ones too
			item.open = true
			break
		}
		seen[c.name] = true
		item.columns = append(item.columns, c)
	}
	return item
}

// index returns the position of the only column with a name, or -1. table may be "".
func (l columnList) index(table, name string) (position int, exists bool) {
	position = -1
	for i, c := range l.columns {
		if c.name == "" && (table == "" || c.table == table) && mayBeDerived(name) {
			return -1, true
		}
		if c.name != name || (table == "" && c.hidden) || (table != "" && c.table != table) {
			continue
		}
		if exists {
			return -1, true
		}
		position = i
		exists = true
	}
	return position, exists
}

// mayBeDerived reports whether DuckDB may give a name to an expression without an alias, such as "max(id)" or "1".
func mayBeDerived(name string) bool {
	word, _, _ := strings.Cut(name, "_") // a second column of the same name gets a suffix
	isSymbol := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.ContainsFunc(name, isSymbol) || strings.IndexFunc(name, unicode.IsDigit) == 0 ||
		isOne(word, "null", "true", "false")
}

// nameScope has the names that an expression can see. It owns its columns.
type nameScope struct {
	columnList
	aliases []string   // of the select list
	outer   *nameScope // of the enclosing query, or of the FROM items to the left

	// isSemiJoin is set in an EXISTS without which the outer row is discarded. Its conditions then filter that row too.
	isSemiJoin bool
}

// unknownScope resolves no name.
func unknownScope() *nameScope { return &nameScope{columnList: unknownColumns} }

// isEmpty reports whether no column is visible. s may be nil.
func (s *nameScope) isEmpty() bool {
	return s == nil || (len(s.columns) == 0 && !s.open && s.outer.isEmpty())
}

// resolve returns the column that a name means, or the zero column in case of doubt. s may be nil.
func (s *nameScope) resolve(path syntax.Path) scopeColumn {
	if s == nil || len(path) > 2 {
		return scopeColumn{}
	}
	if i, exists := s.index(ident.Fold(path.Qualifier(1).Name), ident.Fold(path.Last().Name)); exists {
		return at(s.columns, i)
	}
	if s.mayDefine(ident.Fold(path[0].Name)) {
		return scopeColumn{}
	}

	c := s.outer.resolve(path)
	if !s.isSemiJoin {
		c.lineage = c.lineage.unprunable(true) // by ROLLUP
	}
	return c
}

// mayDefine reports whether a name may mean something in this scope, and so hide an outer column or table.
func (s *nameScope) mayDefine(name string) bool {
	i, isColumn := s.index("", name)
	mayHaveFields := isColumn && at(s.columns, i).lineage == nil
	isTable := slices.Contains(s.tables, name) || strings.HasPrefix(name, "unnamed_subquery")
	isFunction := expr.Clock(name) != nil || slices.Contains(sql.UserFunctions, name)
	return s.open || mayHaveFields || isFunction || isTable || slices.Contains(s.aliases, name)
}

// at returns the element at an index, or the zero value if there is none.
func at[T any](values []T, index int) (v T) {
	if index >= 0 && index < len(values) {
		v = values[index]
	}
	return v
}

// isOne reports whether text equals any of the words.
func isOne(text string, words ...string) bool { return slices.Contains(words, text) }
