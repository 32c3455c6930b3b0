package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// set plans SET.
func (s *session) set(st syntax.Statement) (job, error) {
	local := st.Is(1, "local")
	rest := st.From(1)
	if local || (rest.Is(0, "session") && !rest.Is(1, "authorization") && !rest.Is(1, "characteristics")) {
		rest = rest.From(1)
	}

	switch {
	case rest.Is(0, "transaction"):
		return s.setModes(rest.From(1), "", true)
	case rest.Is(0, "session", "characteristics", "as", "transaction"):
		return s.setModes(rest.From(4), "default_", local)
	case rest.Is(0, "constraints", "all") && len(rest.Tokens) == 3: // no constraint is deferrable
		return command("SET CONSTRAINTS", func() error { return nil }), nil
	}

	name, given := settingName(rest)
	if given.IsSymbol(0, "=") || given.Is(0, "to") {
		given = given.From(1)
	}
	if len(given.Tokens) == 1 && (given.Is(0, "default") || (name == "timezone" && given.Is(0, "local"))) {
		return command("SET", func() error { return s.resetSetting(name, local) }), nil
	}

	v, ok := settingValue(name, given)
	if name == "" || !ok {
		return job{}, errorf(syntaxError, "SET needs a name and a constant").
			WithHint("SET statement_timeout = '30s', or SELECT set_config($1, $2, false)")
	}
	return command("SET", func() error {
		if local {
			s.warnOutside("SET LOCAL")
		}
		return s.changeSetting(name, v, local)
	}), nil
}

// specialNames maps the SQL standard's spellings to settings.
var specialNames = map[string]string{
	"time zone": "timezone", "names": "client_encoding", "schema": "search_path", "xml option": "xmloption",
	"session authorization": "session_authorization", "transaction isolation level": "transaction_isolation",
}

// settingName returns the setting at the start of st in lower case, and the tokens after it.
func settingName(st syntax.Statement) (name string, rest syntax.Statement) {
	for words, name := range specialNames {
		if words := strings.Fields(words); st.Is(0, words...) && !st.IsSymbol(1, ".") {
			return name, st.From(len(words))
		}
	}
	for i := 0; i < len(st.Tokens); i += 2 {
		name += strings.ToLower(st.Tokens[i].Name())
		if !st.IsSymbol(i+1, ".") {
			return name, st.From(i + 1)
		}
		name += "."
	}
	return "", st
}

// settingValue returns a list of constants as SHOW displays it.
func settingValue(name string, st syntax.Statement) (v string, ok bool) {
	if name == "timezone" && st.Is(0, "interval") && len(st.Tokens) > 1 { // INTERVAL '+02:00' HOUR TO MINUTE
		seconds, ok := value.ParseOffset(st.Tokens[1].Value())
		return strconv.FormatFloat(float64(seconds)/3600, 'f', -1, 64), ok
	}

	var values []string
	for _, item := range items(st) {
		sign := ""
		if item.IsSymbol(0, "-") || item.IsSymbol(0, "+") {
			sign = item.Tokens[0].Text
			item = item.From(1)
		}
		if len(item.Tokens) != 1 || item.Tokens[0].Kind == syntax.Parameter || item.Tokens[0].Kind == syntax.Symbol {
			return "", false
		}
		text := item.Tokens[0].Value()
		if name == "search_path" && item.Tokens[0].Kind == syntax.Quoted {
			text = item.Tokens[0].Text
		}
		values = append(values, sign+text)
	}
	return strings.Join(values, ", "), len(values) > 0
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
	if v != s.settings.get(name) && s.tx.node != nil && (name != "transaction_read_only" || v == "off") {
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
func (s *session) reset(st syntax.Statement) (job, error) {
	name, rest := settingName(st.From(1))
	switch {
	case name == "" || len(rest.Tokens) > 0:
		return job{}, errorf(syntaxError, "RESET needs the name of a setting").WithHint("RESET ALL")
	case name == "all":
		return command("RESET", func() error { s.settings.resetAll(); return nil }), nil
	}
	return command("RESET", func() error { return s.resetSetting(name, false) }), nil
}

// show plans SHOW of settings. ok is false for other forms, such as SHOW TABLES.
func (s *session) show(st syntax.Statement) (j job, ok bool) {
	name, rest := settingName(st.From(1))
	switch {
	case len(rest.Tokens) > 0:
		return job{}, false
	case name == "all":
		j = s.planCatalog(
			syntax.First("SELECT name, setting, short_desc AS description FROM pg_settings ORDER BY name"), nil,
		)
		j.verb = "SHOW"
		return j, true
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
	}, s.settings.known(name)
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
	st syntax.Statement, parameters wire.Parameters,
) (_ syntax.Statement, seen map[string]string, _ error) {
	once := !slices.ContainsFunc(st.Tokens, func(t syntax.Token) bool {
		return t.Is("from") || t.Is("where") || t.Is("case") || t.Is("having") || t.Is("limit")
	})
	st.Tokens = slices.Clone(st.Tokens)
	for i, t := range st.Tokens {
		if !st.IsSymbol(i+1, "(") || (!t.Is("set_config") && !t.Is("current_setting")) {
			continue
		}

		arguments := constants(inside(st, i+1), parameters)
		switch {
		case t.Is("current_setting"):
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
			const refusal = "error('set_config is supported only with constant arguments, " +
				"in a SELECT without FROM')::VARCHAR"
			st.Replace(i+1, st.Closing(i+1)-i-1, "(NULL, "+refusal+", NULL")
		}
	}
	if seen == nil {
		seen = s.settings.current
	}
	return st, seen, nil
}

// constants returns the texts of a list of literals and parameters, ignoring casts, or nil if the list has other
// expressions.
func constants(list syntax.Statement, parameters wire.Parameters) (texts []string) {
	for _, item := range items(list) {
		if len(item.Tokens) != 1 && (len(item.Tokens) != 3 || !item.IsSymbol(1, "::")) {
			return nil
		}
		switch t := item.Tokens[0]; {
		case t.Kind == syntax.Text || t.Is("true") || t.Is("false"):
			texts = append(texts, t.Value())
		case t.Index() > 0 && parameters[t.Index()-1].IsValid(0):
			texts = append(texts, parameters[t.Index()-1].ValueStr(0))
		default:
			return nil
		}
	}
	return texts
}
