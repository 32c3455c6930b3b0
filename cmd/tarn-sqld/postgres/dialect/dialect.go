package dialect

import (
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session is the context of a translation.
type Session struct {
	Database   string
	Parameters wire.Parameters
	IsUTC      bool // the session's time zone
	DateOrder  convert.DateOrder

	// Infer returns each parameter's type, whose OID is 0 if the statement does not determine it. It may change the
	// probe. It is called only for statements whose translation depends on types.
	Infer func(probe syntax.Stmt) ([]value.Parameter, error)

	// Columns returns the OID of each column of the statement's tables, by its name in lower case. It is 0 if they
	// disagree. A translation calls it at most once.
	Columns func() map[string]uint32

	// Tables describes the statement's tables and views, and those that the views read. A translation calls it at most
	// once. It may be nil.
	Tables func() (wire.TableList, error)

	// Canceled returns an error once the statement is canceled. It may be nil.
	Canceled func() error
}

// Parse parses a statement by PostgreSQL's rules. A statement that is invalid in Tarn's dialect too is returned as a
// *syntax.Opaque without an error, because the node has the better message for it.
func Parse(st syntax.Statement) (syntax.Stmt, error) {
	tree, err := st.ParseAs(syntax.PostgreSQL)
	if err == nil {
		return tree, nil
	}
	var invalid *syntax.Error
	isTooDeep := errors.As(err, &invalid) && invalid.Kind == syntax.TooDeep
	if _, nativeErr := st.Parse(); nativeErr == nil || isTooDeep { // the node might run it without a translation
		return tree, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return tree, nil
}

// Translate returns the statement in Tarn's dialect, or an error if it would silently have another meaning there.
func Translate(tree syntax.Stmt, s Session) (syntax.Stmt, error) {
	return translate(tree, s, slices.Concat(normalPasses, sessionPasses, arithmeticPasses))
}

// Normalize is Translate without a session. DuckDB can bind its result and infer the types of the parameters.
func Normalize(tree syntax.Stmt, database, dateStyle string) (syntax.Stmt, error) {
	return translate(
		tree,
		Session{Database: database, DateOrder: value.DateOrder(dateStyle)},
		slices.Concat(normalPasses, arithmeticPasses),
	)
}

// Signature returns the properties of parameters on which Translate depends: their types, and whether they are null,
// padded or JSON documents.
func Signature(parameters wire.Parameters) string {
	var b []byte
	for _, p := range parameters {
		text, isText := p.(*array.String)
		b = append(b, p.DataType().Fingerprint()...)
		b = strconv.AppendBool(b, p.NullN() > 0)
		b = strconv.AppendBool(b, hasPadding(p))
		b = strconv.AppendBool(b, isText && isOnlyDocument(text.Value(0)))
	}
	return string(b)
}

// CountParameters returns the highest parameter number in a tree. Unlike the scanner, it does not count the operator ?.
func CountParameters(n syntax.Node) int {
	count := 0
	for p := range syntax.All[*syntax.Param](n) {
		count = max(count, p.Index)
	}
	return count
}

// translator is the context of the rules for one statement.
type translator struct {
	rewrite.Cursor
	session Session
	tree    syntax.Stmt

	// Facts about the whole statement, which are computed when a rule first needs them.
	columnTypes func() map[string]uint32
	sharedNames func() map[string]bool
	cteNames    func() map[string]bool
	groupsRows  func() bool
	mayDivide   func() bool
	hasPower    func() bool

	relationNames   func() map[string]bool
	selectsArrays   func() bool
	selectsRows     func() bool
	namesInTwoCases func() map[string]bool
	binder          func() *scopeBinder

	inputTypes      func() map[string]uint32 // like columnTypes, for operands
	scalarFunctions func() []*syntax.TableFunction
	isUserQuery     func() bool
	computesJSON    func() bool

	groupedJSON     map[string]bool                 // see findGroupedJSON
	groupsJSONParts bool                            // see findGroupedPart
	arrayOperands   map[*syntax.Binary]*syntax.Expr // the operand of each || that isKnownArray
	deferred        deferredRules                   // of the current pass
}

func translate(original syntax.Stmt, s Session, passes []pass) (syntax.Stmt, error) {
	if rewrite.Is[*syntax.Opaque](original) {
		return syntax.Clone(original), nil // see Parse
	}

	if s.Columns != nil {
		s.Columns = sync.OnceValue(s.Columns)
	}
	t := &translator{session: s, tree: syntax.Clone(original), groupedJSON: map[string]bool{}}
	t.arrayOperands = map[*syntax.Binary]*syntax.Expr{}
	t.columnTypes = sync.OnceValue(func() map[string]uint32 { return withoutAliases(s.Columns(), t.tree) })
	t.inputTypes = sync.OnceValue(func() map[string]uint32 {
		return withoutAliases(s.Columns(), t.tree, resultItems(t.tree)...)
	})
	t.scalarFunctions = sync.OnceValue(func() []*syntax.TableFunction { return scalarFunctionsInFrom(original) })
	t.isUserQuery = sync.OnceValue(func() bool { return isUserQuery(original) })
	t.computesJSON = sync.OnceValue(t.findJSON)
	t.sharedNames = sync.OnceValue(func() map[string]bool { return sharedTableNames(original) })
	t.cteNames = sync.OnceValue(func() map[string]bool { return cteNames(original) })
	t.mayDivide = sync.OnceValue(func() bool { return mayDivide(original) })
	t.hasPower = sync.OnceValue(func() bool { return hasPower(original) })
	t.groupsRows = sync.OnceValue(func() bool { return groupsRows(original) })
	t.relationNames = sync.OnceValue(func() map[string]bool { return relationNames(original) })
	t.selectsRows = sync.OnceValue(func() bool { return selectsRows(original, t.relationNames()) })
	t.selectsArrays = sync.OnceValue(func() bool { return selectsArrays(original) })
	t.namesInTwoCases = sync.OnceValue(func() map[string]bool { return namesInTwoCases(original) })
	t.binder = sync.OnceValue(t.newScopeBinder)

	for _, rules := range passes {
		t.tree = rewrite.Apply(t, t.tree, rules...)
		if err := t.Err(); err != nil {
			return nil, err
		}
		if err := t.runDeferred(); err != nil {
			return nil, err
		}
	}
	return t.tree, nil
}

// parameter returns the value of x if it is a bound parameter, or nil.
func (t *translator) parameter(x syntax.Expr) arrow.Array {
	p, ok := syntax.Unparen(x).(*syntax.Param)
	if !ok || p.Index < 1 || p.Index > len(t.session.Parameters) {
		return nil
	}
	return t.session.Parameters[p.Index-1]
}

func unsupported(format string, args ...any) *fault.Error {
	return fault.Errorf(fault.Unsupported, format, args...)
}
