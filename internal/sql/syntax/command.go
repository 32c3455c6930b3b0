package syntax

// Command is a statement that a session runs itself, such as SET, FETCH or BEGIN. It is a pointer to one of the types
// in this file. Commands are never rewritten or printed, so they are not nodes. The names of cursors, savepoints and
// prepared statements are folded as in PostgreSQL, and those of settings are in lower case.
type Command interface{ isCommand() }

// CommandError is the reason why a Command is refused.
type CommandError struct {
	Message, Hint string
	IsUnsupported bool // PostgreSQL may accept it; false: it is a syntax error
}

// Error implements error.
func (e *CommandError) Error() string { return e.Message }

// TransactionCommand is BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE or a synonym.
type TransactionCommand struct {
	Action    Action
	Tag       string // the command tag: COMMIT for END
	Savepoint string
	Modes     []TransactionMode
	Chain     bool
}

// TransactionMode is a clause such as READ ONLY, as the value of the setting that it changes.
type TransactionMode struct{ Setting, Value string }

// SetTransactionCommand is SET TRANSACTION or SET SESSION CHARACTERISTICS AS TRANSACTION.
type SetTransactionCommand struct {
	Local bool // it ends with the transaction
	Modes []TransactionMode
}

// SetCommand is SET [LOCAL | SESSION] name {= | TO} {value, … | DEFAULT}.
type SetCommand struct {
	Local      bool
	Name       string
	Value      string // as SHOW displays it
	IsDefault  bool
	IsInterval bool // Value is the string in SET TIME ZONE INTERVAL '+02:00'
}

// ResetCommand is RESET name. The name may be "all".
type ResetCommand struct{ Name string }

// ShowCommand is SHOW name. Only the session knows whether the name is a setting, or a table or listing instead.
type ShowCommand struct{ Name string }

// DiscardCommand is DISCARD ALL, DISCARD SEQUENCES or DISCARD TEMP.
type DiscardCommand struct{ All, Sequences bool }

// NoOpCommand is a command about things that Tarn never has: UNLISTEN, and DISCARD PLANS for stale plans.
type NoOpCommand struct{ Tag string }

// PrepareCommand is PREPARE name [(type, …)] AS query.
type PrepareCommand struct {
	Name  string
	Types []*TypeName
	Query Statement
}

// ExecuteCommand is EXECUTE name [(argument, …)].
type ExecuteCommand struct {
	Name string
	Args []Expr
}

// DeallocateCommand is DEALLOCATE [PREPARE] {name | ALL}.
type DeallocateCommand struct {
	Name string
	All  bool
}

// DeclareCommand is DECLARE name [INSENSITIVE] [NO SCROLL] CURSOR [WITH HOLD] FOR query.
type DeclareCommand struct {
	Name  string
	Hold  bool
	Query Statement
}

// FetchCommand is {FETCH | MOVE} [NEXT | [FORWARD] [count | ALL]] [FROM | IN] name.
type FetchCommand struct {
	Name   string
	IsMove bool
	Count  int64 // math.MaxInt64 for ALL
}

// CloseCommand is CLOSE {name | ALL}.
type CloseCommand struct {
	Name string
	All  bool
}

// TablesCommand is {ANALYZE | VACUUM} [options] [table [(columns)], …] or LOCK [TABLE] table, … IN ACCESS SHARE MODE.
type TablesCommand struct {
	Tag    string
	Tables []TableColumns
}

// TableColumns is table [(column, …)].
type TableColumns struct {
	Table   *TableRef
	Columns []Ident
}

// CopyCommand is COPY … FROM STDIN or COPY … TO STDOUT. Any other COPY is not a Command.
type CopyCommand struct {
	TableColumns
	Query   Statement // if Table is nil
	IsInput bool
	Options map[string][]string // their arguments, by name in lower case
}

func (*TransactionCommand) isCommand()    {}
func (*SetTransactionCommand) isCommand() {}
func (*SetCommand) isCommand()            {}
func (*ResetCommand) isCommand()          {}
func (*ShowCommand) isCommand()           {}
func (*DiscardCommand) isCommand()        {}
func (*NoOpCommand) isCommand()           {}
func (*PrepareCommand) isCommand()        {}
func (*ExecuteCommand) isCommand()        {}
func (*DeallocateCommand) isCommand()     {}
func (*DeclareCommand) isCommand()        {}
func (*FetchCommand) isCommand()          {}
func (*CloseCommand) isCommand()          {}
func (*TablesCommand) isCommand()         {}
func (*CopyCommand) isCommand()           {}
