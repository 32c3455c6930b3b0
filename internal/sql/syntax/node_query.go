package syntax

// Query is a query body with the clauses that apply to all of it:
//
//	WITH c AS (…)   SELECT … UNION SELECT …   ORDER BY 1   LIMIT 5
//	With            Body                      OrderBy      Limit
type Query struct {
	Span
	With    *With
	Body    QueryBody
	OrderBy []*OrderItem
	Limit   *Limit
	Locking *Opaque
}

// QueryBody is a *Select, *SetOp, *Values, *TableQuery, *Describe, *Pivot or *Opaque, or a *Query in parentheses.
type QueryBody interface {
	Node
	isQueryBody()
}

// With is a WITH clause.
type With struct {
	Span
	Recursive bool
	CTEs      []*CTE
}

// CTE is a common table expression: name [(columns)] [USING KEY (key)] AS [[NOT] MATERIALIZED] (body).
type CTE struct {
	Span
	Name         Ident
	Columns      []Ident
	Key          []*SelectItem
	Materialized string // MATERIALIZED, NOT MATERIALIZED or ""
	Body         Stmt   // a *Query, unless it changes rows
}

// Select is one SELECT, without the clauses of its Query.
type Select struct {
	Span
	FromFirst  bool // FROM t [SELECT …]; without SELECT, Items is one Star with a zero span
	Distinct   bool
	DistinctOn []Expr // it implies Distinct
	Items      []*SelectItem
	From       []FromItem
	Where      Expr
	GroupBy    []Expr
	GroupByAll bool
	Having     Expr
	Windows    []*Window
	Qualify    Expr
	Sample     *Opaque
}

// SelectItem is x [[AS] alias], or alias: x.
type SelectItem struct {
	Span
	X     Expr
	Alias Ident
}

// OrderItem is a sort key. In ORDER BY ALL, X is a WordLiteral.
type OrderItem struct {
	Span
	X         Expr
	Direction string // ASC, DESC or ""
	Nulls     string // FIRST, LAST or ""
}

// Limit has the clauses LIMIT, OFFSET and FETCH FIRST.
type Limit struct {
	Span
	Count   Expr // nil: all rows
	Percent bool
	Offset  Expr
}

// SetOp is left UNION [ALL] [BY NAME] right.
type SetOp struct {
	Span
	Op          string // UNION, EXCEPT or INTERSECT
	All, ByName bool
	Left, Right QueryBody
}

// Values is VALUES (…), (…).
type Values struct {
	Span
	Rows []*Row
}

// TableQuery is TABLE name.
type TableQuery struct {
	Span
	Table *TableRef
}

// Describe is DESCRIBE, SHOW or SUMMARIZE. At most one of Query, Table and Listing is set. In SHOW name, the name is a
// Table, though it may mean a setting.
type Describe struct {
	Span
	Verb    string // DESCRIBE, DESC, SHOW or SUMMARIZE
	Query   *Query
	Table   *TableRef
	Listing string // ALL, ALL TABLES, DATABASES, SCHEMAS, TABLES or VARIABLES
	From    Path   // of SHOW TABLES FROM
}

// Pivot is PIVOT source [ON columns] [USING aggregates] [GROUP BY names]. The other forms of PIVOT are opaque.
type Pivot struct {
	Span
	Source  FromItem
	On      []*PivotColumn
	Using   []*SelectItem
	GroupBy []Expr
}

// PivotColumn is x [IN (values)] or x IN (query), after PIVOT … ON.
type PivotColumn struct {
	Span
	X      Expr
	Values []*SelectItem
	Query  *Query
}

// FromItem is a *TableRef, *DerivedTable, *TableFunction, *JoinedTable, *ParenTable or *Opaque.
type FromItem interface {
	Node
	isFromItem()
}

// Alias is the [AS] name [(columns)] of a FROM item.
type Alias struct {
	Ident
	Columns []Ident
}

// TableRef is the name of a table, view, file or common table expression; see Tables.
type TableRef struct {
	Span
	Role     Role
	Only     bool
	Path     Path
	IsString bool        // FROM 'orders.csv', query_table('shop.orders')
	Reader   *FileReader // of a URL; nil: it has no options
	Alias    Alias
	AsOf     *AsOf
	Sample   *Opaque
}

// Name returns the table's name without its qualifiers.
func (t *TableRef) Name() string { return t.Path.Last().Name }

// Schema returns the schema that qualifies the name, or "".
func (t *TableRef) Schema() string { return t.Path.Qualifier(1).Name }

// Database returns the database that qualifies the schema, or "".
func (t *TableRef) Database() string { return t.Path.Qualifier(2).Name }

// Role is the place of a table reference in the grammar.
type Role uint8

// Roles of table references.
const (
	Source     Role = iota + 1 // in FROM, JOIN, USING or PIVOT; it accepts an alias
	Operand                    // of TABLE, DESCRIBE, SHOW or SUMMARIZE; it accepts no alias
	Argument                   // of a function such as query_table('t') or histogram(t, c)
	Target                     // of INSERT, UPDATE, DELETE or MERGE
	Object                     // of ALTER, DROP, TRUNCATE, COPY, CLONE, RESTORE, COMMENT, LIKE or CREATE INDEX
	Referenced                 // after REFERENCES
	Created                    // the new name in CREATE TABLE, CREATE VIEW or UNDROP TABLE … AS
	Named                      // any other qualified name in a Utility, which need not be a table
)

// AsOf is AS OF VERSION 42, AS OF TIMESTAMP '…', AT (VERSION => 42), AT (TIMESTAMP => …) or, for a change feed, SINCE
// VERSION 42.
type AsOf struct {
	Span
	Unit  string // VERSION, TIMESTAMP or SINCE
	At    bool   // it has the form AT (…)
	Value Expr
}

// SampleSize is the 10 PERCENT within an Opaque of the kind OpaqueSample.
type SampleSize struct {
	Span
	X    Expr
	Unit string // %, PERCENT, ROWS or ""
}

// DerivedTable is a subquery or VALUES in FROM.
type DerivedTable struct {
	Span
	Lateral bool
	Query   *Query
	Alias   Alias
	Sample  *Opaque
}

// TableFunction is a call in FROM.
type TableFunction struct {
	Span
	Lateral    bool
	Call       *Call
	Ordinality bool
	Alias      Alias
	Sample     *Opaque
}

// JoinedTable is left [NATURAL | ASOF] kind JOIN right [ON condition | USING (columns)].
type JoinedTable struct {
	Span
	Kind          JoinKind
	Natural, AsOf bool
	Left, Right   FromItem
	On            Expr
	Using         []Ident
}

// JoinKind is the keyword before JOIN.
type JoinKind string

// The kinds of joins.
const (
	InnerJoin      JoinKind = ""
	LeftJoin       JoinKind = "LEFT"
	RightJoin      JoinKind = "RIGHT"
	FullJoin       JoinKind = "FULL"
	SemiJoin       JoinKind = "SEMI"
	AntiJoin       JoinKind = "ANTI"
	CrossJoin      JoinKind = "CROSS"
	PositionalJoin JoinKind = "POSITIONAL"
)

// ParenTable is a FROM item in parentheses, usually a join.
type ParenTable struct {
	Span
	X      FromItem
	Alias  Alias
	Sample *Opaque
}

func (*Query) isQueryBody()      {}
func (*Select) isQueryBody()     {}
func (*SetOp) isQueryBody()      {}
func (*Values) isQueryBody()     {}
func (*TableQuery) isQueryBody() {}
func (*Describe) isQueryBody()   {}
func (*Pivot) isQueryBody()      {}
func (*Opaque) isQueryBody()     {}

func (*TableRef) isFromItem()      {}
func (*DerivedTable) isFromItem()  {}
func (*TableFunction) isFromItem() {}
func (*JoinedTable) isFromItem()   {}
func (*ParenTable) isFromItem()    {}
func (*Opaque) isFromItem()        {}
