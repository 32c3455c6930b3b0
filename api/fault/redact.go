package fault

import (
	"fmt"
	"strings"
)

// Redact returns the message of an error in a form that may be stored, as in the history of a task. A message that may
// quote the values of rows is replaced by the name of its condition, because a stored message outlives the rows:
//
//	duplicate primary key in table "t": email = 'ana@example.org'
//	duplicate primary key (the details are not stored, because they may contain values of rows)
func Redact(err error) string {
	e := FromError(err)
	condition := dataCondition(e)
	if condition == "" {
		return fmt.Sprintf("%.500s", e.Message)
	}
	return condition + " (the details are not stored, because they may contain values of rows)"
}

// dataCondition returns the name of a condition that the values of a row have caused, or "" for any other error.
func dataCondition(e *Error) string {
	const dataException = "22" // a class of SQLSTATEs
	switch {
	case e.State == DivisionByZero:
		return "division by zero"
	case e.State == OutOfRange:
		return "value out of range"
	case e.State == InvalidText:
		return "invalid input syntax"
	case strings.HasPrefix(string(e.State), dataException):
		return "invalid value"
	}
	return dataConditions[e.Code]
}

var dataConditions = map[Code]string{
	KeyExists:      "duplicate primary key",
	CheckViolation: "a row violates a check constraint",
	SchemaMismatch: "the rows do not match the columns of the table",
	BadInput:       "the input cannot be loaded",
	Conflict:       "conflict with a concurrent change",
}
