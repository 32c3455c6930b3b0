package syntax

// Expr is a value expression: one of the nodes in this file, an *Opaque, or a *TableRef with the role Argument.
type Expr interface {
	Node
	isExpr()
}

// Literal is a constant. The sign of a number is a Unary, and DATE '…' is a Cast.
type Literal struct {
	Span
	Kind  LiteralKind
	Value string
}

// LiteralKind says what the Value of a Literal holds.
type LiteralKind uint8

// The kinds of literals.
const (
	NullLiteral   LiteralKind = iota // ""
	BoolLiteral                      // "true" or "false"
	NumberLiteral                    // as written: 1_000.5e3
	StringLiteral                    // decoded; the escapes of E'…' can make it invalid UTF-8
	HexLiteral                       // the digits of X'00ff'
	BitsLiteral                      // the digits of B'0101'
	WordLiteral                      // as written: the field in extract(year FROM x), and ALL in ORDER BY ALL
)

// Param is the parameter $1. The scanner numbers each ?.
type Param struct {
	Span
	Index int
}

// ColumnRef is a name in an expression. Only a binder can tell whether a.b is a table's column or a column's field. As
// in DuckDB, current_date and current_user are such names too.
type ColumnRef struct {
	Span
	Path Path
}

// Star is [table.]* [EXCLUDE (a)] [REPLACE (x AS b)] [RENAME (c AS d)], also in count(*).
type Star struct {
	Span
	Table   Path
	Exclude []*ColumnRef
	Replace []*SelectItem
	Rename  []*SelectItem
}

// Default is the keyword DEFAULT, in VALUES or SET.
type Default struct{ Span }

// Paren is an expression that was written in parentheses. A program need not build one; see Unparen.
type Paren struct {
	Span
	X Expr
}

// Unary is NOT x, or a prefix operator such as -x.
type Unary struct {
	Span
	Op string
	X  Expr
}

// Binary is an infix operator. Op is a symbol as written, such as <>, != or ~~*, or one of IS DISTINCT FROM, IS NOT
// DISTINCT FROM and AT TIME ZONE. OPERATOR(pg_catalog.+) is read as +.
type Binary struct {
	Span
	Op          string
	Left, Right Expr
}

// IsComparison reports whether the operator compares two values of one type for equality or order.
func (b *Binary) IsComparison() bool {
	switch b.Op {
	case "=", "==", "<>", "!=", "<", "<=", ">", ">=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM":
		return true
	}
	return false
}

// Logical is a AND b AND c, or the same with OR. It is flat, so that a long condition is not a deep tree.
type Logical struct {
	Span
	Op   string
	Args []Expr // at least two
}

// Is is x IS [NOT] NULL, also for the spellings ISNULL, NOTNULL and NOT NULL.
type Is struct {
	Span
	X     Expr
	Not   bool
	Value string // NULL, TRUE, FALSE or UNKNOWN
}

// Like is x [NOT] LIKE pattern [ESCAPE c].
type Like struct {
	Span
	X       Expr
	Not     bool
	Op      string // LIKE, ILIKE, GLOB or SIMILAR TO; a symbol such as ~~ only with NOT or ESCAPE
	Pattern Expr
	Escape  Expr
}

// Between is x [NOT] BETWEEN [SYMMETRIC] low AND high.
type Between struct {
	Span
	X              Expr
	Not, Symmetric bool
	Low, High      Expr
}

// In is x [NOT] IN …. Exactly one of List, Query and Array is set.
type In struct {
	Span
	X     Expr
	Not   bool
	List  []Expr // IN (1, 2)
	Query *Query // IN (SELECT …)
	Array Expr   // IN $1, IN tags
}

// Quantified is x = ANY (…). Exactly one of Query and Array is set.
type Quantified struct {
	Span
	X     Expr
	Op    string // a symbol, or LIKE, ILIKE, NOT LIKE or NOT ILIKE
	All   bool   // false: ANY or SOME
	Query *Query
	Array Expr // without the parentheses
}

// Collate is x COLLATE name.
type Collate struct {
	Span
	X         Expr
	Collation Path
}

// Cast converts a value to a type.
type Cast struct {
	Span
	X     Expr
	Type  *TypeName
	Style CastStyle
}

// CastStyle is the syntax of a Cast.
type CastStyle uint8

// The styles of casts.
const (
	CastCall     CastStyle = iota // CAST(x AS type)
	CastTry                       // TRY_CAST(x AS type)
	CastOperator                  // x::type
	CastPrefix                    // type 'x', also INTERVAL '1 day'; printed as CastCall unless X is a string
)

// TypeName is a type:
//
//	pg_catalog.timestamp(3) with time zone[]
//	Schema     Name     Args Suffix       Bounds
type TypeName struct {
	Span
	Schema Path
	Name   string // in lower case unless it is Quoted; it may be several words: double precision
	Quoted bool
	Args   []Node    // an Expr in numeric(10, 2), a *TypeName in map(int, text), a *ColumnDef in struct(a int)
	Arrow  *Verbatim // the <int64> of list<int64>, in Arrow's notation
	Suffix string    // in lower case: with time zone, without time zone, or an interval's fields
	Bounds []string  // for each dimension of an array, its size or ""
}

// Interval is INTERVAL 3 DAY, INTERVAL '3' DAY or INTERVAL (n) DAY. A string without a unit is a Cast.
type Interval struct {
	Span
	X    Expr
	Unit string // in upper case: DAYS, YEAR TO MONTH; it may be ""
}

// Case is CASE [x] WHEN … THEN … [ELSE …] END.
type Case struct {
	Span
	X     Expr
	Whens []*When
	Else  Expr
}

// When is a branch of a Case.
type When struct {
	Span
	Condition, Result Expr
}

// Call is a call of a function, aggregate or window function. COALESCE, GROUPING and COLUMNS are calls too.
type Call struct {
	Span
	Receiver Expr // 'a' in 'a'.upper(); in a.upper(), a is a part of Name, because it may be a schema
	Name     Path
	Distinct bool
	Args     []Expr

	// Keywords is set for the standard's special forms, and has the words before each argument, or "":
	//
	//	substring(s FROM 2 FOR 3)   "", FROM, FOR
	//	trim(LEADING FROM s)        LEADING FROM
	Keywords []string

	OrderBy     []*OrderItem // within the parentheses
	Nulls       string       // IGNORE or RESPECT
	WithinGroup []*OrderItem
	Filter      Expr
	ExportState bool
	Over        *Window
}

// NamedArg is the argument name := x, or name => x.
type NamedArg struct {
	Span
	Name Ident
	X    Expr
}

// Window is what follows OVER, or an entry of the WINDOW clause.
type Window struct {
	Span
	Name        Ident // that the WINDOW clause defines
	Base        Ident // w in OVER w, and in OVER (w ORDER BY x)
	PartitionBy []Expr
	OrderBy     []*OrderItem
	Frame       *Opaque
}

// Lambda is lambda a, b: body. The older a -> body is a Binary, because only a binder can tell it from a JSON path.
type Lambda struct {
	Span
	Params []Ident
	Body   Expr
}

// Subquery is a query as a value.
type Subquery struct {
	Span
	Kind  SubqueryKind
	Query *Query
}

// SubqueryKind is the keyword before a Subquery.
type SubqueryKind string

// The kinds of subqueries.
const (
	ScalarSubquery SubqueryKind = ""
	ExistsSubquery SubqueryKind = "EXISTS"
	ArraySubquery  SubqueryKind = "ARRAY"
)

// Array is [1, 2] or ARRAY[1, 2].
type Array struct {
	Span
	Keyword  bool // it starts with ARRAY
	Elements []Expr
}

// Row is (a, b) or ROW(a, b), a row of VALUES, or the empty grouping set.
type Row struct {
	Span
	Keyword bool // it starts with ROW
	Values  []Expr
}

// Subscript is x[index].
type Subscript struct {
	Span
	X, Index Expr
}

// Field is (x).name, where x is not a plain name. For (x).*, Name is zero.
type Field struct {
	Span
	X    Expr
	Name Ident
}

// GroupingSet is ROLLUP (…), CUBE (…) or GROUPING SETS (…), in GROUP BY.
type GroupingSet struct {
	Span
	Kind string
	Args []Expr
}

func (*Literal) isExpr()     {}
func (*Param) isExpr()       {}
func (*ColumnRef) isExpr()   {}
func (*Star) isExpr()        {}
func (*Default) isExpr()     {}
func (*Paren) isExpr()       {}
func (*Unary) isExpr()       {}
func (*Binary) isExpr()      {}
func (*Logical) isExpr()     {}
func (*Is) isExpr()          {}
func (*Like) isExpr()        {}
func (*Between) isExpr()     {}
func (*In) isExpr()          {}
func (*Quantified) isExpr()  {}
func (*Collate) isExpr()     {}
func (*Cast) isExpr()        {}
func (*Interval) isExpr()    {}
func (*Case) isExpr()        {}
func (*Call) isExpr()        {}
func (*NamedArg) isExpr()    {}
func (*Lambda) isExpr()      {}
func (*Subquery) isExpr()    {}
func (*Array) isExpr()       {}
func (*Row) isExpr()         {}
func (*Subscript) isExpr()   {}
func (*Field) isExpr()       {}
func (*GroupingSet) isExpr() {}
func (*TableRef) isExpr()    {}
func (*Opaque) isExpr()      {}
