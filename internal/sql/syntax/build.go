package syntax

import (
	"fmt"
	"slices"
	"strconv"
)

// NewIdent returns an identifier that is quoted only if it must be.
func NewIdent(name string) Ident { return Ident{Name: name} }

// QuotedIdent returns an identifier that is always quoted.
func QuotedIdent(name string) Ident { return Ident{Name: name, Quoted: true} }

// NewPath returns a qualified name. It skips empty names, such as a missing schema.
func NewPath(names ...string) (path Path) {
	for _, name := range names {
		if name != "" {
			path = append(path, NewIdent(name))
		}
	}
	return path
}

// NewColumn returns a reference to a column; see NewPath.
func NewColumn(names ...string) *ColumnRef { return &ColumnRef{Path: NewPath(names...)} }

// NewTable returns a reference to a table in FROM; see NewPath.
func NewTable(names ...string) *TableRef { return &TableRef{Role: Source, Path: NewPath(names...)} }

// NewAlias returns the alias of a FROM item.
func NewAlias(name string, columns ...string) Alias {
	return Alias{Ident: NewIdent(name), Columns: NewPath(columns...)}
}

// NewString returns a string literal.
func NewString(value string) *Literal { return &Literal{Kind: StringLiteral, Value: value} }

// NewNumber returns a numeric literal. The caller vouches that text is a number; it may be negative.
func NewNumber(text string) *Literal { return &Literal{Kind: NumberLiteral, Value: text} }

// NewInt returns an integer literal.
func NewInt(value int) *Literal { return NewNumber(strconv.Itoa(value)) }

// NewBool returns true or false.
func NewBool(value bool) *Literal {
	return &Literal{Kind: BoolLiteral, Value: strconv.FormatBool(value)}
}

// NewNull returns NULL.
func NewNull() *Literal { return &Literal{Kind: NullLiteral} }

// NewCall returns name(args).
func NewCall(name string, args ...Expr) *Call { return &Call{Name: NewPath(name), Args: args} }

// NewBinary returns left op right.
func NewBinary(left Expr, op string, right Expr) *Binary {
	return &Binary{Op: op, Left: left, Right: right}
}

// NewCast returns CAST(x AS to).
func NewCast(x Expr, to *TypeName) *Cast { return &Cast{X: x, Type: to} }

// NewType returns a type such as numeric(10, 2). name is printed as it is, so it must not come from a user.
func NewType(name string, modifiers ...int) *TypeName {
	t := &TypeName{Name: name}
	for _, modifier := range modifiers {
		t.Args = append(t.Args, NewInt(modifier))
	}
	return t
}

// NewItem returns x AS alias, or only x if alias is "".
func NewItem(x Expr, alias string) *SelectItem { return &SelectItem{X: x, Alias: NewIdent(alias)} }

// SelectAll returns SELECT * FROM from.
func SelectAll(from ...FromItem) *Select {
	return &Select{Items: []*SelectItem{{X: &Star{}}}, From: from}
}

// NewQuery returns a query that has only a body.
func NewQuery(body QueryBody) *Query { return &Query{Body: body} }

// constantSQL is SQL that is written in a program's source. The type is not exported, so the compiler accepts only a
// constant for it, and no text that was joined at run time.
type constantSQL string

// NewStatement returns the tree of a constant statement, with a copy of a value in the place of each parameter:
//
//	NewStatement("SELECT * FROM system.tables WHERE name = $1", NewString(name))
//
// It panics if the text is invalid, or if a value is missing.
func NewStatement(text constantSQL, values ...Expr) Stmt {
	tree, err := First(string(text)).Parse()
	if err != nil {
		panic(fmt.Sprintf("%s: %v", text, err))
	}
	return Rewrite(tree, func(n Node) Node {
		if param, ok := n.(*Param); ok {
			return Clone(values[param.Index-1])
		}
		return n
	})
}

// NewUtility returns a statement that consists of keywords and other parts, as in NewUtility("DROP TABLE", table).
func NewUtility(keywords constantSQL, parts ...Node) *Utility {
	return &Utility{Verb: First(string(keywords)).Verb(), Parts: append([]Node{NewKeywords(keywords)}, parts...)}
}

// NewTempView returns CREATE OR REPLACE TEMP VIEW. columns renames the columns of the query, unless it is empty.
func NewTempView(name string, columns []string, query Stmt) *Utility {
	create := NewUtility("CREATE OR REPLACE TEMP VIEW", &TableRef{Role: Created, Path: Path{QuotedIdent(name)}})
	create.Object = "VIEW"
	separator := NewKeywords("(")
	for _, column := range columns {
		create.Parts = append(create.Parts, separator, &ColumnDef{Name: QuotedIdent(column)})
		separator = NewKeywords(",")
	}
	if len(columns) > 0 {
		create.Parts = append(create.Parts, NewKeywords(")"))
	}
	create.Parts = append(create.Parts, NewKeywords("AS"), query)
	return create
}

// AsTemporary returns the tree of CREATE OR REPLACE TEMP … for a plain CREATE VIEW or CREATE MACRO. Only the parameters
// and the qualified names of the definition are nodes.
func (s Statement) AsTemporary() Stmt { return NewUtility("CREATE OR REPLACE TEMP", s.From(1).Tree()) }

// NewKeywords returns constant text as a part of a Utility.
func NewKeywords(keywords constantSQL) *Verbatim {
	s := First(string(keywords))
	return newParser(s, DuckDB).verbatim(0, s.Len())
}

// And returns the conjunction of the conditions that are not nil, or nil if there is none.
func And(conditions ...Expr) Expr { return newLogical("AND", conditions) }

// Or is like And, for the disjunction.
func Or(conditions ...Expr) Expr { return newLogical("OR", conditions) }

func newLogical(op string, args []Expr) Expr {
	args = slices.DeleteFunc(slices.Clone(args), func(x Expr) bool { return x == nil })
	switch len(args) {
	case 0:
		return nil
	case 1:
		return args[0]
	}
	return &Logical{Op: op, Args: args}
}

// Not returns NOT x.
func Not(x Expr) Expr { return &Unary{Op: "NOT", X: x} }

// Unparen returns x without the parentheses around it.
func Unparen(x Expr) Expr {
	for {
		paren, ok := x.(*Paren)
		if !ok {
			return x
		}
		x = paren.X
	}
}

// Unparen returns q without the parentheses around all of it.
func (q *Query) Unparen() *Query {
	for {
		inner, ok := q.Body.(*Query)
		if !ok || q.With != nil || len(q.OrderBy) > 0 || q.Limit != nil || q.Locking != nil {
			return q
		}
		q = inner
	}
}

// Conjuncts splits a condition at each AND, also within parentheses, which it removes. x may be nil.
func Conjuncts(x Expr) []Expr { return appendConjuncts(nil, x) }

func appendConjuncts(all []Expr, x Expr) []Expr {
	if x == nil {
		return all
	}
	and, ok := Unparen(x).(*Logical)
	if !ok || and.Op != "AND" {
		return append(all, Unparen(x))
	}
	for _, arg := range and.Args {
		all = appendConjuncts(all, arg)
	}
	return all
}

// FirstItems returns the list of a query's leftmost SELECT, or nil.
func FirstItems(body QueryBody) []*SelectItem {
	switch body := body.(type) {
	case *Select:
		return body.Items
	case *Query:
		return FirstItems(body.Body)
	case *SetOp:
		return FirstItems(body.Left)
	}
	return nil
}

// StringValue returns the value of x if it is a string literal, perhaps in parentheses.
func StringValue(x Expr) (value string, ok bool) {
	literal, ok := Unparen(x).(*Literal)
	if !ok || literal.Kind != StringLiteral {
		return "", false
	}
	return literal.Value, true
}
