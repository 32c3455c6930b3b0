package lake

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// codes maps DuckDB's error kinds to fault codes. The default is fault.InvalidArgument.
var codes = map[string]fault.Code{
	"Not implemented": fault.Unsupported,
	"Permission":      fault.Unsupported, // files and extensions, which are disabled
	"Out of Memory":   fault.LimitExceeded,
	"IO":              fault.Unavailable,
	"INTERNAL":        fault.Internal,
	"FATAL":           fault.Internal,
	"":                fault.Internal,
}

// deniedFile matches the refusals of FROM 'a.csv' by DuckDB, and of read_csv('a.csv') by package duck.
var deniedFile = regexp.MustCompile(`file system operations are disabled|statements cannot read files`)

// faultOf converts a DuckDB error to a *fault.Error, and returns other errors unchanged.
func faultOf(err error) error {
	var e *duck.Error
	if !errors.As(err, &e) {
		return err
	}
	if missing := missingColumn(e.Message); missing != nil {
		return missing
	}
	if text := textArgument(e.Message); text != nil {
		return text
	}
	if other := otherFunction(e.Message); other != nil {
		return other
	}
	if strings.Contains(e.Message, "read-only crypto module") {
		// it encrypts only with OpenSSL, which is in the extension httpfs
		return fault.Errorf(fault.LimitExceeded, "the query exceeds the memory of tarn-sqld and cannot spill, "+
			"because the lake is encrypted and DuckDB cannot encrypt spill files").
			WithHint("start the node with --encrypted-temp-dir DIR on encrypted storage, or raise --memory-limit")
	}
	if strings.Contains(e.Message, "locking clause") {
		return sql.RefuseLocks()
	}
	if e.Kind == "Permission" && deniedFile.MatchString(e.Message) {
		return sql.RefuseLocalFiles()
	}

	code, ok := codes[e.Kind]
	if !ok {
		code = fault.InvalidArgument
	}

	if code == fault.LimitExceeded {
		reason, _, _ := strings.Cut(e.Message, "\n") // the rest is advice about settings that users cannot change
		return fault.Errorf(code, "the statement needs too much memory: %s", reason).WithState(fault.OutOfMemory).
			WithHint("select fewer rows or columns, or raise --memory-limit of the node, up to half of the machine")
	}

	return fault.Errorf(code, "%w", e).WithState(stateOf(e))
}

// isOverflow reports whether a conversion error is about a number or a time that does not fit, and not about a string.
func isOverflow(reason string) bool {
	startsWith := func(prefix string) bool { return strings.HasPrefix(reason, prefix) }
	return slices.ContainsFunc(
		[]string{
			"Type ", "Casting value", "Could not cast value", "Failed to cast decimal", "Could not convert Timestamp",
			"Epoch seconds", "the timestamp is outside",
		},
		startsWith,
	)
}

// missingObject matches the errors of the PostgreSQL port's catalogs for a name, as in a cast to regclass.
var missingObject = regexp.MustCompile(`^(relation|column|schema|type|role|function) ".*" does not exist`)

var missingStates = map[string]fault.State{
	"relation": "42P01",
	"column":   "42703",
	"schema":   "3F000",
	"function": "42883",
	"type":     fault.UndefinedObject,
	"role":     fault.UndefinedObject,
}

// stateOf returns the SQLSTATE of a DuckDB error, or "". DuckDB's error kinds are too coarse for that.
func stateOf(e *duck.Error) fault.State {
	reason, _, _ := strings.Cut(e.Message, "\n") // the rest quotes the statement
	switch {
	case e.Kind == "Out of Range" || (e.Kind == "Conversion" && isOverflow(reason)):
		return fault.OutOfRange
	case e.Kind == "Conversion":
		return fault.InvalidText
	case e.Kind == "Divide by Zero" || strings.HasPrefix(reason, "Division by zero"):
		return fault.DivisionByZero
	case strings.Contains(reason, "Function with name") || strings.HasPrefix(reason, "No function matches"):
		return fault.UndefinedFunction
	case e.Kind == "Invalid Input" && missingObject.MatchString(reason):
		return missingStates[missingObject.FindStringSubmatch(reason)[1]]
	case e.Kind == "Invalid Input":
		return fault.InvalidValue
	}
	return ""
}

// DuckDB's message for a missing column:
//
//	Referenced column "contry" not found in FROM clause!
//	Candidate bindings: "country", "id"
//
//	LINE 1: SELECT contry FROM orders
//	               ^
//
// or, with the name or alias of a table: Table "orders" does not have a column named "contry". If it is a table of the
// lake or a subquery, the message begins with Values list "o".
var (
	noColumn = regexp.MustCompile(
		`^(?:[\w ]+ "(.*)" does not have a column named|Referenced column) "(.*?)"(?: not found|\s|$)`,
	)
	candidates = regexp.MustCompile(`(?m)^Candidate bindings:.*$`)
	quotedName = regexp.MustCompile(`"([^"]*)"`)
)

// missingColumn rewrites DuckDB's missing-column message as the node's own error, keeping the position in the
// statement. It returns nil for other messages.
func missingColumn(message string) error {
	found := noColumn.FindStringSubmatch(message)
	if found == nil {
		return nil
	}
	table := found[1]
	name := found[2]
	if name == naming.LoadColumn { // without quotes, because the node removes hidden names from errors
		return fault.Errorf(fault.ColumnNotFound, "the hidden column %s cannot be read here%s", name, placeOf(message)).
			WithHint("read it from a table, and list the other columns in place of * and NATURAL JOIN")
	}

	var known []string
	for _, column := range quotedName.FindAllStringSubmatch(candidates.FindString(message), -1) {
		if !strings.HasPrefix(column[1], sql.HiddenPrefix) {
			known = append(known, column[1])
		}
	}
	near := fault.DidYouMean(name, known)

	text := fmt.Sprintf("no column %q", name)
	if table != "" {
		text += " in " + table
	}
	e := fault.Errorf(fault.ColumnNotFound, "%s%s%s", text, near, placeOf(message))
	if near != "" {
		return e.WithHint("DESCRIBE lists the columns of a table")
	}
	return e.WithHint("DESCRIBE lists the columns of a table; for a string, use single quotes: %s", expr.Str(name))
}

// placeOf returns the trailing part of a DuckDB message that points into the statement, or "".
func placeOf(message string) string {
	if at := strings.Index(message, "\nLINE "); at >= 0 {
		return message[at:]
	}
	return ""
}

// DuckDB's message for wrong argument types, which is followed by all the function's signatures:
//
//	No function matches the given name and argument types 'sum(VARCHAR)'. You might need to add explicit type casts.
var (
	noFunction = regexp.MustCompile(`^No function matches the given name and argument types '(.+?)\((.*)\)'\. `)
	typeNames  = strings.NewReplacer("STRING_LITERAL", "VARCHAR", "INTEGER_LITERAL", "INTEGER")
)

// textArgument returns the error for a function that does not accept strings, such as sum over numbers that were loaded
// as text. It returns nil for other messages.
func textArgument(message string) error {
	found := noFunction.FindStringSubmatch(message)
	if found == nil || !slices.Contains(strings.Split(found[2], ", "), "VARCHAR") {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "there is no %s(%s)%s",
		found[1], typeNames.Replace(found[2]), placeOf(message)).
		WithHint("%s", `convert the text: CAST(replace(x, ',', '') AS DECIMAL(18, 2)) for 1,234.50, strptime(x, `+
			`'%d.%m.%Y') for 31.12.2024`)
}

// missingFunction extracts the name from DuckDB's unknown-function error.
var missingFunction = regexp.MustCompile(`^\w+ Function with name (\w+) does not exist`)

// functions maps functions of other databases to their DuckDB equivalents.
var functions = map[string]string{
	"charindex":   "instr(text, part)",
	"convert":     "CAST(x AS type)",
	"dateadd":     "x + INTERVAL 1 DAY",
	"date_format": "strftime(x, '%Y-%m-%d')",
	"datepart":    "date_part('year', x)",
	"decode":      "CASE x WHEN … THEN … END",
	"getdate":     "now()",
	"iif":         "CASE WHEN … THEN … ELSE … END",
	"nvl":         "coalesce(x, y)",
	"rand":        "random()",
	"str_to_date": "strptime(x, '%Y-%m-%d')",
	"sysdate":     "now()",
	"to_char":     "strftime(x, '%Y-%m-%d') for times, format('{:.2f}', x) for numbers",
	"to_date":     "strptime(x, '%Y-%m-%d')::DATE",
	"to_number":   "CAST(x AS DECIMAL(18, 2))",
}

// otherFunction returns the error for a function that has another name in DuckDB, or nil if the message is about
// something else.
func otherFunction(message string) error {
	found := missingFunction.FindStringSubmatch(message)
	if found == nil || functions[strings.ToLower(found[1])] == "" {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "there is no function %s%s", found[1], placeOf(message)).
		WithHint("%s", functions[strings.ToLower(found[1])])
}

// IsFatal reports whether an error has left DuckDB unusable.
func IsFatal(err error) bool {
	var e *duck.Error
	return errors.As(err, &e) && (e.Kind == "FATAL" || e.Kind == "INTERNAL")
}

func isKind(err error, kind string) bool {
	var e *duck.Error
	return errors.As(err, &e) && e.Kind == kind
}

var noTable = regexp.MustCompile(`^Table with name "?(.+?)"? does not exist(?: because schema "(.+?)" does not exist)?`)

// missingTable extracts the table name from DuckDB's unknown-table error.
func missingTable(err error) (name string, ok bool) {
	var e *duck.Error
	if !errors.As(err, &e) || e.Kind != "Catalog" {
		return "", false
	}
	found := noTable.FindStringSubmatch(e.Message)
	if found == nil {
		return "", false
	}
	// the name may have the schema, too
	return naming.JoinName(found[2], strings.TrimPrefix(found[1], found[2]+".")), true
}

// missing replaces DuckDB's unknown-table error for a statement with Tarn's, which suggests similar names.
func (r *relations) missing(ctx context.Context, err error, w *rewrite) error {
	name, ok := missingTable(err)
	if !ok {
		return err
	}

	if _, isInvalid := w.original.(*syntax.Opaque); isInvalid { // its tables are not all registered
		return w.refusal
	}

	names := r.allNames(ctx)
	exists := slices.ContainsFunc(names, func(other string) bool { return ident.Equal(other, name) })
	isWritten := func(t *syntax.TableRef) bool { return ident.Equal(naming.JoinName(t.Schema(), t.Name()), name) }
	switch {
	case !exists:
		return r.explainUnlisted(ctx, name, names)
	case slices.ContainsFunc(syntax.Tables(w.original), isWritten):
		return fault.Errorf(fault.TableNotFound, "table %q has an unknown database qualifier", name).
			WithHint("remove the qualifier: FROM %s", naming.SQLName(name))
	}
	return fault.Errorf(fault.Unsupported, "table %q cannot be named by an expression or a parameter", name).
		WithHint("write its name: FROM %s", naming.SQLName(name))
}

// explainUnlisted returns the error for a name that is not listed. The node may have a reason for omitting it.
func (r *relations) explainUnlisted(ctx context.Context, name string, listed []string) error {
	if !naming.IsSystemTable(name) && !naming.IsTemporary(name) {
		if _, err := r.engine.node.Table(ctx, name, expr.At{}); fault.IsCode(err, fault.PermissionDenied) {
			return err
		}
	}
	return noSuchTable(name, listed)
}

// allNames lists the names of all tables and views, for an error message.
func (r *relations) allNames(ctx context.Context) []string {
	list, _ := r.engine.List(ctx) // after a failure, the message suggests no name
	return namesOf(slices.Concat(list.Tables, list.Views))
}

func noSuchTable(name string, names []string) *fault.Error {
	return fault.Errorf(fault.TableNotFound, "table %q does not exist%s", name, fault.DidYouMean(name, names)).
		WithHint("tarn table list")
}

func namesOf(all []wire.TableInfo) (names []string) {
	for _, t := range all {
		names = append(names, t.Name)
	}
	return names
}
