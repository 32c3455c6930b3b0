package fault

// State is a SQLSTATE. It classifies the error of a SQL statement more finely than its Code.
type State string

// The SQLSTATEs that no Code implies.
const (
	StringTooLong          State = "22001"
	OutOfRange             State = "22003" // a number or a time does not fit its type
	SequenceLimitExceeded  State = "2200H"
	DivisionByZero         State = "22012"
	InvalidValue           State = "22023" // a function or operator is not defined for a value
	InvalidText            State = "22P02" // a string is not a value of the type that it is cast to
	ForeignKeyViolation    State = "23503"
	DependentObjects       State = "2BP01"
	UndefinedObject        State = "42704"
	DuplicateObject        State = "42710"
	WrongObjectType        State = "42809"
	InvalidForeignKey      State = "42830"
	GeneratedAlways        State = "428C9"
	UndefinedFunction      State = "42883"
	InvalidColumnReference State = "42P10"
	InvalidDefinition      State = "42P16"
	OutOfMemory            State = "53200" // the memory that all running statements share is exhausted
	QueryMemory            State = "53400" // a query exceeds its own memory limit, so a retry fails too
	NotInPrerequisiteState State = "55000"
)

// WithState returns a copy of e with a SQLSTATE. Errors that wrap it with Errorf inherit the state.
func (e *Error) WithState(state State) *Error {
	c := *e
	c.State = state
	return &c
}
