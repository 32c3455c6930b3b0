package convert

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Mode decides what happens to the digits and other parts of a value that its new type cannot hold.
type Mode uint8

// The modes. A value that is out of range is an error in each of them.
const (
	// Exact refuses to lose anything. Loads, topics, replication and changes of a column's type use it.
	Exact Mode = iota

	// Assign rounds like an assignment cast in PostgreSQL. INSERT, UPDATE, MERGE and COPY FROM STDIN use it.
	Assign

	// Cast has the results of CAST in tarn-sqld's DuckDB, because either engine may run a query.
	Cast
)

// Dialect is a set of spellings of values.
type Dialect uint8

// The dialects.
const (
	// File is the dialect of files and records, which have no session. It reads everything that Tarn exports, and no
	// text whose meaning would be a guess, such as 01234 for a number. Binary values are hexadecimal.
	File Dialect = iota

	// DuckDB is the dialect of the native port.
	DuckDB

	// PostgreSQL is the dialect of the PostgreSQL port, and of rows that are replicated from PostgreSQL.
	PostgreSQL
)

// Rules has everything besides a value and a type that the result of a conversion depends on. Its methods are safe for
// concurrent use.
type Rules struct {
	Mode    Mode
	Dialect Dialect
	Zone    *time.Location // the session's time zone; nil without a session

	DateOrder DateOrder

	isTypeChange bool // see typeChange
	isReplay     bool // see replay
	isRounding   bool // a replay takes the nearest DOUBLE; see schema.RoundsToDouble
	isParsed     bool // strings are the texts of a nested value's elements, and not a column of a file
}

// Load has the rules for files and the records of topics.
var Load = Rules{Mode: Exact, Dialect: File}

func (r Rules) zone() *time.Location { return cmp.Or(r.Zone, time.UTC) }

// The reasons why a single value cannot be converted. [Misfit] makes a complete message of them.
var (
	ErrSyntax  = errors.New("invalid syntax")
	ErrRange   = errors.New("value out of range")
	ErrInexact = errors.New("it would be rounded")
	ErrZone    = errors.New("its time zone is unknown or ambiguous")

	errOffset   = errors.New("it has an offset, and the type has no time zone")
	errNoOffset = errors.New("it needs an offset, such as Z or +01:00")
	errMonths   = errors.New("months have no fixed length")
	errEncoding = errors.New("is not valid UTF-8")
)

// Misfit returns the error for a value that cannot be converted to a type. It has the code fault.SchemaMismatch, and
// the SQLSTATE of the reason.
func Misfit(text string, to arrow.DataType, reason error) error {
	const longest = 60
	shown := strconv.Quote(text[:min(len(text), longest)])
	if len(text) > longest {
		shown += "…"
	}

	var err *fault.Error
	switch name := schema.TypeText(to); {
	case errors.Is(reason, ErrRange):
		return fault.Errorf(fault.SchemaMismatch, "%s is out of range for type %s", shown, name).
			WithState(fault.OutOfRange)
	case errors.Is(reason, ErrSyntax):
		err = fault.Errorf(fault.SchemaMismatch, "%s is not of type %s", shown, name)
	case errors.Is(reason, errEncoding):
		err = fault.Errorf(fault.SchemaMismatch, "%s %w", shown, reason)
	case schema.IsJSON(to): // the reason quotes the text
		err = fault.Errorf(fault.SchemaMismatch, "%w", reason)
	default:
		err = fault.Errorf(fault.SchemaMismatch, "%s is not of type %s: %w", shown, name, reason)
	}
	return err.WithState(fault.InvalidText)
}

// NumericHint returns the advice for a Misfit in a column of plain numeric, or "" for any other error or column. That
// type has no limits in PostgreSQL, so its users do not expect these.
func NumericHint(column arrow.DataType, err error) string {
	for column.ID() == arrow.LIST {
		column = column.(*arrow.ListType).Elem()
	}
	isTooLong := errors.Is(err, ErrInexact) || fault.FromError(err).State == fault.OutOfRange
	if !schema.IsPlainNumeric(column) || !isTooLong {
		return ""
	}
	return "numeric without a precision has 19 digits before the point and 18 after it; round the value, or " +
		"declare the column as numeric(p,s), which rounds, or as double precision"
}

// Incompatible returns the error for two types between which the rules have no conversion.
func Incompatible(from, to arrow.DataType) error {
	return fmt.Errorf("type %s cannot be implicitly cast to %s", schema.TypeText(from), schema.TypeText(to))
}

// unless returns reason unless ok is true.
func unless(ok bool, reason error) error {
	if ok {
		return nil
	}
	return reason
}
