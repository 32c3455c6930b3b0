package dialect

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session is the context of a translation.
type Session struct {
	Database   string
	Parameters wire.Parameters
	IsUTC      bool // the session's time zone

	// Infer returns the OID of each parameter's type, or 0 if the statement does not determine it. It is called only
	// for statements whose translation depends on types.
	Infer func(syntax.Statement) ([]uint32, error)

	// Columns returns the OID of each column of the statement's tables, by its name in lower case. It is 0 if they
	// disagree.
	Columns func() map[string]uint32
}

// Translate returns the statement in Tarn's dialect, or an error if it would silently have another meaning there.
func Translate(st syntax.Statement, s Session) (syntax.Statement, error) {
	copiesQuery := st.Is(0, "copy") && st.IsSymbol(1, "(") && !st.Is(2, "copy")
	if end := st.Closing(1); copiesQuery && end > 2 && end < len(st.Tokens) {
		// its options are not expressions
		query, err := Translate(syntax.First(st.Until(end).From(2).String()), s)
		return syntax.First("COPY (" + query.String() + st.From(end).String()), err
	}
	if st.ChangesRights() || st.ShowsRights() || st.Is(0, "copy") { // the node parses them, and DuckDB never sees them
		return rewrite(st, func(e *editor, i int) { qualifiers(e, i, s.Database) })
	}
	st, err := Normalize(st, s.Database)
	if err != nil {
		return st, err
	}
	for _, step := range steps {
		st, err = step(st, s)
		if err != nil {
			return st, err
		}
	}
	bound := func(e *editor, i int) {
		truncations(e, i, s)
		nullArrays(e, i, s.Parameters)
		byteaCasts(e, i, s.Parameters)
	}
	return rewrite(st, numericCasts, castModifiers, matchOperators, lockingClauses, bound)
}

// Signature returns the properties of parameters on which Translate depends: their types, and whether they are null. ok
// is false if a value matters too.
func Signature(parameters wire.Parameters) (_ string, ok bool) {
	var b strings.Builder
	for _, p := range parameters {
		if text, isText := p.(*array.String); isText && isDocument(text.Value(0)) {
			return "", false
		}
		fmt.Fprintln(&b, p.DataType(), p.NullN())
	}
	return b.String(), true
}

// steps are the parts of a translation that depend on types.
var steps = []func(syntax.Statement, Session) (syntax.Statement, error){
	jsonColumns, typeLiterals, typeOperands, typedOperators,
}

// Normalize is the first step of Translate. DuckDB can bind its result and infer the types of the parameters.
func Normalize(st syntax.Statement, database string) (syntax.Statement, error) {
	st, err := rewrite(st, unicodeStrings, explicitOperators, func(e *editor, i int) { qualifiers(e, i, database) })
	if err != nil {
		return st, err
	}
	st, err = rewrite(st, columnNames, typeNames, typedLiterals, quantifiedLiterals, quantifiedPatterns, jsonPaths,
		setFunctions, synonyms, counts)
	if err != nil {
		return st, err
	}
	return rewrite(st, calls, timeZones, func(e *editor, i int) { jsonbOperators(e, i, nil) })
}

// rule records the edits for the construct at token i, if there is one.
type rule func(e *editor, i int)

// rewrite applies rules to each token. All of them see the original tokens.
func rewrite(st syntax.Statement, rules ...rule) (syntax.Statement, error) {
	e := newEditor(st)
	for i := range st.Tokens {
		for _, r := range rules {
			r(e, i)
		}
		if e.err != nil {
			return st, e.err
		}
	}
	return e.result(), nil
}

func unsupported(format string, args ...any) *fault.Error {
	return fault.Errorf(fault.Unsupported, format, args...)
}
