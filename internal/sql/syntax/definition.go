package syntax

// Definition is the typed form of a Utility that Tarn runs itself, such as CREATE TABLE or GRANT. It is a pointer to
// one of the types in definition*.go. Like a Span, it shows the statement as it was parsed: a rewrite edits the Parts
// of the Utility, and prints them.
type Definition interface{ isDefinition() }

// parsedDefinition is the result of DefinitionIn.
type parsedDefinition struct {
	definition Definition
	err        *Error
}

// DefinitionIn returns the definition in a result of Statement.Parse, and its first error. Both are nil for other
// statements.
//
// This error is independent of the error of Parse. The PostgreSQL port needs a tree for CREATE TEMP TABLE, which a node
// refuses, and a node leaves the errors in a view's query to DuckDB. After an error the definition is incomplete: its
// missing parts are zero, and so are their spans.
func DefinitionIn(tree Stmt) (Definition, *Error) {
	var parsed *parsedDefinition
	switch tree := tree.(type) {
	case *Utility:
		parsed = tree.parsed
	case *Opaque:
		parsed = tree.parsed
	}
	if parsed == nil {
		return nil, nil
	}
	return parsed.definition, parsed.err
}

// Atom is a word, string or number whose meaning the grammar does not know, such as the value of an option.
type Atom struct {
	Span
	Kind Kind   // Symbol for a literal that only DuckDB can read, and at the end of the statement
	Text string // without quotes
}

// Option is name [= value]. Its span is that of the value, if there is one.
type Option struct {
	Span
	Name  string
	Value string
}

// Body is the query or statement that a definition stores or runs as text.
type Body struct {
	Text Statement
	Tree Stmt // nil unless all of Text has parsed
}

// OnExisting has the clauses OR REPLACE and IF NOT EXISTS of a CREATE.
type OnExisting struct{ Replace, IfNotExists bool }

// CreateView is CREATE VIEW name [(columns)] [WITH (option, …)] AS query.
type CreateView struct {
	OnExisting
	Name    Path
	Columns []Ident
	Invoker *bool // security_invoker
	Barrier bool  // security_barrier
	Query   Body
}

// CreateMaterializedView is CREATE MATERIALIZED VIEW name [(columns)] [clauses] AS query [WITH [NO] DATA].
type CreateMaterializedView struct {
	OnExisting
	Name        Path
	Columns     []Ident
	Clauses     []TableClause
	Incremental bool
	Query       Body // without the parentheses around it
	WithNoData  bool
}

// CreateSchema is CREATE SCHEMA [IF NOT EXISTS] name [AUTHORIZATION role].
type CreateSchema struct {
	IfNotExists bool
	Name, Owner Ident
}

// SetQuota is ALTER SCHEMA name {SET limit = value, … | RESET limit, …}.
type SetQuota struct {
	Schema Ident
	Limits []*Option // the value of RESET is 0
}

// CreateSequence is CREATE SEQUENCE [IF NOT EXISTS] name options.
type CreateSequence struct {
	IfNotExists bool
	Name        Path
	Options     SequenceOptions
}

// SequenceOptions has the options of a sequence or an identity column. A missing option is zero.
type SequenceOptions struct {
	Name    Path // after SEQUENCE NAME
	Type    ColumnType
	OwnedBy Path // a column; empty but not nil for NONE

	Increment, Start, Min, Max, Cache, RestartWith *int64
	NoMin, NoMax, Restart                          bool
	Cycle                                          *bool
}

// CreateTask is CREATE TASK name {SCHEDULE 'cron' | AFTER task, …} [TIME ZONE 'zone'] [OWNER role] AS statement.
type CreateTask struct {
	OnExisting
	Name      Path
	Schedule  string
	After     []Path
	TimeZone  *Atom
	Owner     Ident
	Statement Body
}

// ControlTask is {EXECUTE | ALTER} TASK [IF EXISTS] name [SUSPEND | RESUME].
type ControlTask struct {
	Action   string // EXECUTE, SUSPEND or RESUME
	IfExists bool
	Name     Path
}

// Drop is DROP kind [IF EXISTS] name, … [ON table] [CASCADE | RESTRICT].
type Drop struct {
	Kind              string // TABLE, VIEW, MATERIALIZED VIEW, SEQUENCE, INDEX, SCHEMA, TASK, ROLE, MASK or POLICY
	IfExists          bool
	Names             []Path
	Table             Path // of a policy
	Cascade, Restrict bool
}

// Comment is COMMENT ON kind name IS {'text' | NULL}.
type Comment struct {
	Kind string // TABLE, VIEW, MATERIALIZED VIEW or COLUMN; any other kind is an error
	Name Path
	Text string
}

// Truncate is TRUNCATE [TABLE] name, … [{CONTINUE | RESTART} IDENTITY] [CASCADE | RESTRICT].
type Truncate struct {
	Names                    []Path
	RestartIdentity, Cascade bool
}

// SetConstraints is SET CONSTRAINTS {ALL | name, …} {DEFERRED | IMMEDIATE}.
type SetConstraints struct {
	Names      []Path // nil: ALL
	IsDeferred bool
}

// Refresh is REFRESH MATERIALIZED VIEW name.
type Refresh struct{ Name Path }

// Revert is REVERT LOAD id ON [TABLE] name.
type Revert struct {
	Load int64
	Name Path
}

// Optimize is OPTIMIZE [TABLE] name [WHERE condition].
type Optimize struct {
	Name  Path
	Where Expr
}

// Restore is RESTORE [TABLE] name [TO] version.
type Restore struct {
	Name Path
	To   PointInTime
}

// PointInTime is VERSION 42, VERSION 'name' or TIMESTAMP 'time'.
type PointInTime struct {
	Unit  string // in upper case
	Value Atom
}

// Undrop is UNDROP TABLE name [AS name].
type Undrop struct{ Name, As Path }

// CopyFiles is COPY {table [(columns)] | (query)} {FROM | TO} 'url' [[WITH] (option, …)].
type CopyFiles struct {
	Table   Path
	Columns []Ident
	Query   Body // if Table is nil
	IsInput bool
	URL     Atom
	Options map[string]string // by name in lower case; an option without a value is "true"
}

// DropCopyJob is DROP COPY JOB [IF EXISTS] 'url' ON table.
type DropCopyJob struct {
	IfExists bool
	URL      string
	Table    Path
}

// ShowCreate is SHOW CREATE {TABLE | [MATERIALIZED] VIEW | TASK} name, or SHOW CREATE ALL TASKS, which has no name.
type ShowCreate struct {
	IsTask bool
	Name   Path
}

// ShowHistory is {DESCRIBE | SHOW} HISTORY name [LIMIT n].
type ShowHistory struct {
	Name  Path
	Limit *Atom
}

// Setting is SET, RESET or SHOW of one of the two settings that a node knows. See SetCommand for PostgreSQL's.
type Setting struct {
	Verb       string
	IsTimeZone bool  // otherwise it is result_cache
	Value      *Atom // of SET; nil for a time zone that is DEFAULT or LOCAL
}

// KillQuery is KILL QUERY id.
type KillQuery struct{ ID Atom }

func (*CreateView) isDefinition()             {}
func (*CreateMaterializedView) isDefinition() {}
func (*CreateSchema) isDefinition()           {}
func (*SetQuota) isDefinition()               {}
func (*CreateSequence) isDefinition()         {}
func (*CreateTask) isDefinition()             {}
func (*ControlTask) isDefinition()            {}
func (*Drop) isDefinition()                   {}
func (*Comment) isDefinition()                {}
func (*SetConstraints) isDefinition()         {}
func (*Truncate) isDefinition()               {}
func (*Optimize) isDefinition()               {}
func (*Revert) isDefinition()                 {}
func (*Refresh) isDefinition()                {}
func (*Restore) isDefinition()                {}
func (*Undrop) isDefinition()                 {}
func (*CopyFiles) isDefinition()              {}
func (*DropCopyJob) isDefinition()            {}
func (*ShowCreate) isDefinition()             {}
func (*ShowHistory) isDefinition()            {}
func (*Setting) isDefinition()                {}
func (*KillQuery) isDefinition()              {}
