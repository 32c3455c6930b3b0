package eval

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Resolver replaces column names with their exact spelling in the schema, so that equal expressions have equal text.
type Resolver struct {
	Ctx    context.Context // interrupts Resolve; may be nil
	Table  string
	Schema *schema.Schema
	Alias  map[string]*expr.Expr // output expressions by lower-case alias

	RowID bool // transport.RowID is a column
	Loads bool // naming.LoadColumn is a column

	repeated int // see Repeat
}

// Repeat returns the expression of an output column that another clause references by name or position. A short alias
// can expand to thousands of terms, so Repeat counts the expanded terms and fails above a limit.
func (n *Resolver) Repeat(e *expr.Expr) (*expr.Expr, error) {
	if isDeeperThan(e, expr.MaxDepth) {
		return nil, fault.Errorf(fault.LimitExceeded,
			"references to output columns are nested more than %d levels deep", expr.MaxDepth).
			WithHint("split the query")
	}
	expr.Walk(e, func(e *expr.Expr) bool {
		n.repeated += e.Terms()
		return n.repeated <= expr.MaxNodes
	})
	if n.repeated > expr.MaxNodes {
		return nil, fault.Errorf(fault.LimitExceeded,
			"references to output columns or masks expand to more than %d terms",
			expr.MaxNodes).
			WithHint("split the query")
	}
	return e, nil
}

func isDeeperThan(e *expr.Expr, depth int) bool {
	return depth < 0 || slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return isDeeperThan(a, depth-1) })
}

// Resolve returns a copy of e with column names spelled as in the schema. A select list alias is replaced by its
// expression, unless the table has a column of that name.
func (n *Resolver) Resolve(e *expr.Expr) (*expr.Expr, error) {
	if e == nil {
		return nil, nil
	}

	if err := interrupted(n.Ctx); err != nil {
		return nil, err
	}
	if e.Op == expr.Column {
		return n.column(e)
	}

	c := *e
	c.Args = make([]*expr.Expr, len(e.Args))
	for i, a := range e.Args {
		var err error
		c.Args[i], err = n.Resolve(a)
		if err != nil {
			return nil, err
		}
	}

	return &c, nil
}

// Aliased returns the expression of the output column whose alias is e, or nil.
func (n *Resolver) Aliased(e *expr.Expr) *expr.Expr {
	if e.Op != expr.Column || e.Table != "" {
		return nil
	}
	return n.Alias[ident.Fold(e.Name)]
}

// ResolveColumns is like Resolve, but without aliases.
func (n Resolver) ResolveColumns(e *expr.Expr) (*expr.Expr, error) {
	n.Alias = nil
	return n.Resolve(e)
}

func (n *Resolver) column(e *expr.Expr) (*expr.Expr, error) {
	if i := n.Schema.Index(e.Name); i >= 0 {
		return expr.Col(n.Schema.Fields[i].Name), nil
	}
	if out := n.Aliased(e); out != nil {
		return n.Repeat(out)
	}
	if n.RowID && e.Name == transport.RowID {
		return e, nil
	}
	if n.Loads && e.Name == naming.LoadColumn {
		return expr.Col(e.Name), nil
	}
	if name, kept := strings.CutPrefix(e.Name, transport.KeptMark); n.RowID && kept {
		return n.column(expr.Col(name))
	}
	if clock := expr.Clock(e.Name); clock != nil && e.Table == "" {
		return clock, nil
	}
	near := fault.DidYouMean(e.Name, n.Schema.Names())
	err := fault.Errorf(fault.ColumnNotFound, "no column %q in table %s%s", e.Name, n.Table, near)
	if near != "" {
		return nil, err.WithHint("tarn table show %s", fault.ShellWord(n.Table))
	}
	return nil, err.
		WithHint("tarn table show %s; for a string literal, use single quotes: %s",
			fault.ShellWord(n.Table), expr.Str(e.Name))
}
