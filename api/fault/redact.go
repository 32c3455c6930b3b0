package fault

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
)

// Redact returns the message of an error in a form that may be stored, as in the history of a task. It has no values
// of rows, because a stored message outlives the rows:
//
//	duplicate primary key in table "t": email = 'ana@example.org'
//	duplicate primary key in table …: … (the details are not stored, because they may contain values of rows)
//
// A message is kept only if its code or its SQLSTATE is listed in this file, or if the error is from Storable. Of any
// other message, only the format of Errorf remains. An error from another process has only the name of its condition.
func Redact(err error) string {
	const note = "the details are not stored, because they may contain values of rows"
	e := FromError(err)
	text := e.withoutValues()
	condition := e.condition()
	switch {
	case text == e.Message || e.redacted != "":
		return fmt.Sprintf("%.500s", text)
	case text == omitted:
		text = condition
	case !strings.Contains(text, condition):
		text = condition + ": " + text
	}
	return fmt.Sprintf("%.430s (%s)", text, note)
}

// Storable declares that the message of an error has no values of rows, so that Redact keeps it in this process. It
// returns nil for nil.
func Storable(err error) error {
	if err == nil {
		return nil
	}
	e := FromError(err)
	return e.WithRedacted(e.Message)
}

// IsStorable reports whether the whole message of an error is known to have no values of rows.
func IsStorable(err error) bool {
	e := FromError(err)
	return e.withoutValues() == e.Message
}

// WithRedacted returns a copy of e for which Redact returns text in this process.
func (e *Error) WithRedacted(text string) *Error {
	c := *e
	c.redacted = text
	return &c
}

// Errors with these codes and SQLSTATEs are about names, privileges and resources. They must never quote rows.
var (
	storableCodes = []Code{
		TableNotFound, TableExists, ColumnNotFound, VersionNotFound, NotNullViolation, Unauthenticated,
		PermissionDenied, ReadOnly, QuotaExceeded, DiskFull, Canceled, DeadlineExceeded,
	}
	storableStates = []State{
		DependentObjects, UndefinedObject, DuplicateObject, WrongObjectType, UndefinedFunction, InvalidDefinition,
		OutOfMemory, QueryMemory, NotInPrerequisiteState,
	}
)

const omitted = "…"

var formatVerb = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]`)

// withoutValues returns the parts of the message that are known to have no values of rows.
func (e *Error) withoutValues() string {
	switch {
	case e.redacted != "":
		return e.redacted
	case slices.Contains(storableCodes, e.Code), slices.Contains(storableStates, e.State):
		return e.Message
	case e.format == "":
		return e.causeWithoutValues()
	}
	return formatVerb.ReplaceAllStringFunc(e.format, func(verb string) string {
		switch verb {
		case "%%":
			return "%"
		case "%w":
			return e.causeWithoutValues()
		}
		return omitted
	})
}

func (e *Error) causeWithoutValues() string {
	if cause, ok := errors.AsType[*Error](e.cause); ok {
		return cause.withoutValues()
	}
	if network, ok := errors.AsType[*net.OpError](e.cause); ok {
		return network.Error()
	}
	return omitted
}

// condition returns the kind of the error in words.
func (e *Error) condition() string {
	code := strings.ToLower(strings.ReplaceAll(string(e.Code), "_", " "))
	return cmp.Or(stateConditions[e.State], codeConditions[e.Code], code)
}

var stateConditions = map[State]string{
	DivisionByZero: "division by zero",
	OutOfRange:     "value out of range",
	InvalidText:    "invalid input syntax",
	InvalidValue:   "invalid value",

	ForeignKeyViolation: "foreign key violation",
}

var codeConditions = map[Code]string{
	KeyExists:   "duplicate key",
	BadInput:    "the input cannot be loaded",
	Conflict:    "conflict with a concurrent change",
	Held:        "rows are under a legal hold",
	Unavailable: "a node or a server is unavailable",
	Unsupported: "unsupported feature or value",
	Internal:    "internal error",
}
