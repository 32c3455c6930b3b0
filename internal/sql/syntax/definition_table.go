package syntax

// CreateTable is CREATE TABLE name [(element, …)] [clauses] [AS query].
type CreateTable struct {
	OnExisting
	Name     Path
	Elements []TableElement
	Clauses  []TableClause
	As       Span // of the keyword
	Query    *Body
}

// CloneTable is CREATE TABLE name [SHALLOW] CLONE source [version].
type CloneTable struct {
	OnExisting
	Name, Source Path
	At           *PointInTime
}

// TableElement is a *Column, a *Constraint or a *LikeTable.
type TableElement interface{ isTableElement() }

// Column is name type [INFERRED] [constraints].
type Column struct {
	Name        Ident
	Type        ColumnType
	Inferred    Span // of the keyword
	Constraints []*Constraint
}

// ColumnType is the type of a stored column, as its tokens up to the next clause. Package schema has the grammar of
// these types, which has more spellings than a TypeName.
type ColumnType []Atom

// Constraint is a table constraint, or a clause of a column. Its kind determines which fields are set.
type Constraint struct {
	Span
	Kind    ConstraintKind
	Name    Ident
	Columns []Ident // of a table constraint

	X          Expr   // of a default or a check
	Text       string // of a comment
	Identity   *Identity
	References *References

	NullsNotDistinct, Deferrable, Deferred, NotEnforced bool
}

// ConstraintKind is the keyword of a Constraint. It is "" for a clause without an effect, such as NULL.
type ConstraintKind string

// The kinds of constraints.
const (
	NotNullConstraint    ConstraintKind = "NOT NULL"
	DefaultConstraint    ConstraintKind = "DEFAULT"
	IdentityConstraint   ConstraintKind = "GENERATED"
	CommentConstraint    ConstraintKind = "COMMENT"
	PrimaryKeyConstraint ConstraintKind = "PRIMARY KEY"
	UniqueConstraint     ConstraintKind = "UNIQUE"
	ForeignKeyConstraint ConstraintKind = "FOREIGN KEY"
	CheckConstraint      ConstraintKind = "CHECK"
)

// Identity is GENERATED {ALWAYS | BY DEFAULT} AS IDENTITY [(options)].
type Identity struct {
	Generated string // ALWAYS or BY DEFAULT; "" if ALTER COLUMN sets only options
	Options   SequenceOptions
}

// References is REFERENCES table [(columns)] [MATCH …] [ON DELETE …] [ON UPDATE …] [NOT VALID].
type References struct {
	Table               Path
	Columns             []Ident
	OnDelete, OnUpdate  string // RESTRICT, CASCADE, SET NULL or SET DEFAULT; "" for NO ACTION
	MatchFull, NotValid bool
}

// LikeTable is LIKE table [{INCLUDING | EXCLUDING} part …].
type LikeTable struct {
	Span
	Table    Path
	Includes map[string]bool // by the part's keyword, such as DEFAULTS; ALL is expanded
}

// TableClause is a property of a table or materialized view. Its kind determines which field is set.
type TableClause struct {
	Span
	Kind    TableClauseKind
	Keys    []string // the tokens of each item, separated by spaces
	Text    string
	Options []Option // with names in lower case
	Every   *Atom    // nil for REFRESH DEFAULT
}

// TableClauseKind is the keyword of a TableClause.
type TableClauseKind string

// The kinds of table clauses.
const (
	PartitionClause TableClauseKind = "PARTITION BY"
	SortClause      TableClauseKind = "SORTED BY"
	CommentClause   TableClauseKind = "COMMENT"
	OptionsClause   TableClauseKind = "WITH"
	RefreshClause   TableClauseKind = "REFRESH"
)

// CreateIndex is CREATE [UNIQUE] INDEX [name] ON table [USING method] (key, …) [NULLS [NOT] DISTINCT] [WITH (…)]
// [[NOT] ENFORCED].
type CreateIndex struct {
	Name, Table Path
	Keys        []IndexKey
	With        Span // of the keyword

	IfNotExists, Unique, Hash, NullsNotDistinct, NotEnforced bool
}

// IndexKey is column [class] [ASC | DESC] [NULLS {FIRST | LAST}].
type IndexKey struct {
	Column, Class    Ident
	Desc, NullsFirst bool
}

// Alter is ALTER kind [IF EXISTS] name action, …. Only tables and materialized views can have several actions.
type Alter struct {
	Kind     string // TABLE, VIEW, MATERIALIZED VIEW, SEQUENCE or SCHEMA
	IfExists bool
	Name     Path
	Actions  []*AlterAction
}

// AlterAction is one change of an Alter. Its kind determines which fields are set.
type AlterAction struct {
	Kind     AlterKind
	Name     Path // a constraint, or a column and the fields within it
	NewName  Ident
	Optional bool // IF EXISTS or IF NOT EXISTS
	Cascade  bool

	Element   TableElement
	After     *Ident // the zero Ident for FIRST
	Type      ColumnType
	Using     Expr
	UsingType ColumnType // only if Using is column::type
	Default   Expr
	Identity  *Identity
	Sequence  SequenceOptions
	Clause    TableClause
}

// AlterKind is the kind of an AlterAction.
type AlterKind uint8

// The kinds of actions, with their fields other than Name, Optional and Cascade.
const (
	RenameTo    AlterKind = iota + 1 // NewName
	SetSchema                        // NewName
	SetSequence                      // Sequence
	SetClause                        // Clause; RESET has empty keys or values
	AddElement                       // Element, After
	AddField                         // Type
	DropColumn
	DropConstraint
	ValidateConstraint
	SetEnforced
	SetNotEnforced
	RenameColumn // NewName
	MoveColumn   // After
	SetType      // Type, Using, UsingType
	SetDefault   // Default
	DropDefault
	SetNotNull
	DropNotNull
	AddIdentity // Identity
	SetIdentity // Identity
	DropIdentity
	CancelRewrite
)

func (*CreateTable) isDefinition() {}
func (*CloneTable) isDefinition()  {}
func (*CreateIndex) isDefinition() {}
func (*Alter) isDefinition()       {}

func (*Column) isTableElement()     {}
func (*Constraint) isTableElement() {}
func (*LikeTable) isTableElement()  {}
