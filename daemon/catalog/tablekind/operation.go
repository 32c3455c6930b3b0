package tablekind

import (
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Operation is something that a kind may allow, or a set of such operations. Queries, merges, repairs, backups and
// purges are not operations, because no kind may refuse them.
type Operation uint32

// The operations on tables.
const (
	Insert Operation = 1 << iota // also UPDATE
	Delete                       // also TRUNCATE
	Produce
	WriteObjects
	Copy
	CommitIceberg
	ReadFiles
	MovePosition
	Rename
	AlterColumns
	AlterOptions
	AlterRefresh
	Comment
	AddFeed
	Drop   // also CREATE OR REPLACE
	Undrop // a companion needs another name, and is then no longer a companion
	Clone
	RestoreAs
	Rollback
	NameVersion
	Hold
	Grant
	endOfOperations
)

var operationNames = map[Operation]string{
	Insert:        "adding or updating rows",
	Delete:        "deleting rows",
	Produce:       "producing records",
	WriteObjects:  "writing objects",
	Copy:          "COPY from a bucket",
	CommitIceberg: "an Iceberg commit",
	ReadFiles:     "reading data files",
	MovePosition:  "moving a position",
	Rename:        "a change of the name",
	AlterColumns:  "a change of the columns, keys or constraints",
	AlterOptions:  "a change of the options",
	AlterRefresh:  "REFRESH EVERY",
	Comment:       "a comment",
	AddFeed:       "a change feed",
	Drop:          "DROP",
	Undrop:        "UNDROP",
	Clone:         "a clone",
	RestoreAs:     "a restore under another name",
	Rollback:      "a rollback",
	NameVersion:   "a named version",
	Hold:          "a legal hold",
	Grant:         "a change of the owner, privileges, policies or tags",
}

// Operations returns each single operation.
func Operations() (all []Operation) {
	for op := Operation(1); op < endOfOperations; op <<= 1 {
		all = append(all, op)
	}
	return all
}

// String names the first operation of a set, as the subject of a sentence.
func (op Operation) String() string {
	for _, single := range Operations() {
		if op&single != 0 {
			return operationNames[single]
		}
	}
	return "this operation"
}

// OfAlter returns the operation of an ALTER TABLE with one change. For an unknown change it returns 0, which no kind
// allows.
func OfAlter(a wire.AlterTable) Operation {
	switch {
	case a.RenameTo != "":
		return Rename
	case a.Comment != nil, a.Column.IsComment():
		return Comment
	case a.Options != nil, a.Properties != nil, a.AddIndex != nil && !a.AddIndex.IsConstraint, a.DropIndex != "":
		return AlterOptions
	case a.RefreshEvery != nil:
		return AlterRefresh
	case a.Add != nil, a.Drop != "", a.Rename != nil, a.Widen != nil, a.Field != nil, a.Column != nil:
		return AlterColumns
	case a.AddCheck != nil, a.AddIndex != nil, a.AddForeignKey != nil, a.DropConstraint != "", a.PartitionBy != nil:
		return AlterColumns
	case a.AlterConstraint != nil, a.ValidateConstraint != "", a.SortBy != nil, a.CancelRewrite:
		return AlterColumns
	}
	return 0
}

// Allows reports whether a client may run all operations of a set, which must not be empty.
func (k *Traits) Allows(op Operation) bool { return k.allows.contains(op) }

// AllowsInternal is like Allows, for the service that maintains the table.
func (k *Traits) AllowsInternal(op Operation) bool { return (k.allows | k.internal).contains(op) }

func (op Operation) contains(other Operation) bool { return other != 0 && op&other == other }

// Check returns fault.Unsupported, with the state fault.WrongObjectType, unless Allows is true. name is that of the
// table.
func (k *Traits) Check(name string, op Operation) error { return k.check(name, op, k.allows) }

// CheckInternal is like Check, but also allows the operations of the service that maintains the table.
func (k *Traits) CheckInternal(name string, op Operation) error {
	return k.check(name, op, k.allows|k.internal)
}

func (k *Traits) check(name string, op, allowed Operation) error {
	if allowed.contains(op) {
		return nil
	}
	return k.refusal(name, (op &^ allowed).String())
}

func (k *Traits) refusal(name, what string) error {
	parent := k.ParentName(name)
	table := strings.NewReplacer(
		`"{table}"`, strconv.Quote(parent),
		"TABLE {table}", "TABLE "+naming.SQLName(parent),
		"{table}", fault.ShellWord(parent),
	)
	return fault.Errorf(fault.Unsupported, "%s is not supported for table %q, because %s",
		what, name, table.Replace(k.reason)).
		WithState(fault.WrongObjectType).
		WithHint("%s", table.Replace(k.hint))
}
