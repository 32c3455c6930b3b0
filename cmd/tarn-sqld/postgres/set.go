package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// set plans SET.
func (s *session) set(c *syntax.SetCommand) (job, error) {
	if c.IsDefault {
		return command("SET", func() error { return s.resetSetting(c.Name, c.Local) }), nil
	}

	v := c.Value
	if c.IsInterval {
		seconds, ok := convert.ParseOffset(v)
		if !ok {
			return job{}, errorf(syntaxError, "%q is not a time zone offset", v).
				WithHint("SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE")
		}
		v = strconv.FormatFloat(float64(seconds)/3600, 'f', -1, 64)
	}
	return command("SET", func() error {
		if c.Local {
			s.warnOutside("SET LOCAL")
		}
		return s.changeSetting(c.Name, v, c.Local)
	}), nil
}

func (s *session) changeSetting(name, v string, local bool) error {
	if !slices.Contains(characteristics, name) {
		return s.settings.set(name, v, local)
	}

	v, err := s.settings.parse(name, v)
	if err != nil {
		return err
	}
	if name == "transaction_read_only" && v == "off" && s.isStandby() {
		return errorf(featureNotSupported, "cannot set transaction read-write mode on a standby cluster").
			WithHint("write to the primary cluster, or fail over: tarn backup promote")
	}
	if v != s.settings.get(name) && s.tx.hasQueried && (name != "transaction_read_only" || v == "off") {
		return errorf(activeTransaction, "%s must be set before any query", name).
			WithHint("COMMIT, then BEGIN with that mode")
	}
	s.settings.store(name, v, true)
	return nil
}

func (s *session) resetSetting(name string, local bool) error {
	if name == "transaction_read_only" && s.isStandby() {
		return nil // it is always on
	}
	if slices.Contains(characteristics, name) {
		return s.changeSetting(name, s.settings.get("default_"+name), true)
	}
	return s.settings.reset(name, local)
}

// reset plans RESET.
func (s *session) reset(name string) job {
	if name == "all" {
		return command("RESET", func() error { s.settings.resetAll(); return nil })
	}
	return command("RESET", func() error { return s.resetSetting(name, false) })
}

// show plans SHOW ALL, or SHOW of a known setting.
func (s *session) show(name string) job {
	if name == "all" {
		const query = "SELECT name, setting, short_desc AS description FROM pg_settings ORDER BY name"
		j := s.planCatalog(syntax.NewStatement(query), nil)
		j.verb = "SHOW"
		return j
	}

	column := name
	if i := slices.IndexFunc(reported, func(r string) bool { return strings.EqualFold(r, name) }); i >= 0 {
		column = reported[i]
	}
	return job{
		verb:    "SHOW",
		outside: true,
		schema:  func(context.Context) (*arrow.Schema, error) { return textSchema(column), nil },
		open:    func(context.Context) (source, error) { return newText(column, s.settings.get(name)), nil },
	}
}

// report sends ParameterStatus for the reported settings that have changed.
func (s *session) report() {
	for _, name := range reported {
		key := strings.ToLower(name)
		if before, sent := s.reported[key]; !sent || before != s.settings.get(key) {
			s.conn.send(&pgproto3.ParameterStatus{Name: name, Value: s.settings.get(key)})
		}
	}
	s.reported = s.settings.current
}

// setConfig applies the set_config calls of a query, which DuckDB cannot do: there, the function only returns its
// value. It returns the query to run, and the settings that its current_setting calls see.
//
// A call takes effect only if it certainly runs once. Other calls that would change a setting fail if a row reaches
// them.
func (s *session) setConfig(
	st syntax.Stmt, parameters wire.Parameters,
) (_ syntax.Stmt, seen map[string]string, _ error) {
	once := isUnconditional(st)
	st = syntax.Clone(st)
	for call := range syntax.All[*syntax.Call](st) {
		name := call.Name.Last()
		if !name.Is("set_config") && !name.Is("current_setting") {
			continue
		}

		arguments := constants(call.Args, parameters)
		switch {
		case name.Is("current_setting"):
			if len(arguments) == 1 && !s.settings.known(strings.ToLower(arguments[0])) {
				return st, nil, errUnknownSetting(arguments[0])
			}
			if seen == nil {
				seen = s.settings.current
			}
		case len(arguments) == 3 && once:
			local, _ := value.ParseBool(arguments[2]) // DuckDB ignores the argument, so anything else means false
			if err := s.changeSetting(strings.ToLower(arguments[0]), arguments[1], local); err != nil {
				return st, nil, err
			}
		case len(arguments) != 3 || s.settings.get(strings.ToLower(arguments[0])) != arguments[1]:
			const reason = "set_config is supported only with constant arguments, in a SELECT without FROM"
			refusal := syntax.NewCast(syntax.NewCall("error", syntax.NewString(reason)), syntax.NewType("varchar"))
			call.Args = []syntax.Expr{syntax.NewNull(), refusal, syntax.NewNull()}
		}
	}
	if seen == nil {
		seen = s.settings.current
	}
	return st, seen, nil
}

// isUnconditional reports whether a query has no clause that repeats or skips an expression.
func isUnconditional(query syntax.Stmt) bool {
	for n := range syntax.All[syntax.Node](query) {
		switch n := n.(type) {
		case *syntax.Case, *syntax.Limit:
			return false
		case *syntax.Call:
			if n.Filter != nil {
				return false
			}
		case *syntax.Select:
			if len(n.From) > 0 || n.Where != nil || n.Having != nil {
				return false
			}
		}
	}
	return true
}

// constants returns the texts of a list of literals and parameters, ignoring casts, or nil if the list has other
// expressions.
func constants(list []syntax.Expr, parameters wire.Parameters) (texts []string) {
	for _, x := range list {
		if cast, ok := x.(*syntax.Cast); ok {
			x = cast.X
		}
		literal, isLiteral := x.(*syntax.Literal)
		bound := boundValue(x, parameters)
		switch {
		case isLiteral && (literal.Kind == syntax.StringLiteral || literal.Kind == syntax.BoolLiteral):
			texts = append(texts, literal.Value)
		case bound != nil && bound.IsValid(0):
			texts = append(texts, bound.ValueStr(0))
		default:
			return nil
		}
	}
	return texts
}
