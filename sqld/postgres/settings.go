package postgres

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// settings are the session parameters of SET and SHOW. Most are only stored, because they mean nothing to Tarn. Those that
// would change results accept only the value that matches Tarn's behavior.
type settings struct {
	user     string
	database string
	initial  map[string]string // by name in lower case
	values   map[string]string
}

const (
	maxSettings     = 200  // in a session
	maxSettingBytes = 1024 // of a name and its value
)

// reported are the settings sent to each client at startup, as ParameterStatus messages.
var reported = []string{
	"application_name", "client_encoding", "DateStyle", "default_transaction_read_only", "in_hot_standby", "integer_datetimes", "IntervalStyle",
	"is_superuser", "server_encoding", "server_version", "session_authorization", "standard_conforming_strings", "TimeZone",
}

// serverVersion is the version of PostgreSQL whose system catalogs clients find here.
const serverVersion = "15.0"

var defaults = map[string]string{
	"application_name": "", "bytea_output": "hex", "client_encoding": "UTF8", "client_min_messages": "notice", "datestyle": "ISO, MDY",
	"default_transaction_isolation": "repeatable read", "default_transaction_read_only": "off", "extra_float_digits": "1", "in_hot_standby": "off",
	"integer_datetimes": "on", "intervalstyle": "postgres", "is_superuser": "off", "lc_collate": "C", "lc_ctype": "C", "lc_messages": "C",
	"max_identifier_length": "63", "max_index_keys": "32", "search_path": `"$user", public`, "server_encoding": "UTF8", "server_version_num": "150000",
	"standard_conforming_strings": "on", "statement_timeout": "0", "timezone": "UTC", "transaction_isolation": "repeatable read", "transaction_read_only": "off",
}

// fixed maps settings with a single supported behavior to the lower-case prefixes of the accepted values.
var fixed = map[string][]string{
	"bytea_output":                {"hex"},
	"client_encoding":             {"utf8", "utf-8", "unicode"},
	"datestyle":                   {"iso"},
	"standard_conforming_strings": {"on", "true"},
	"role":                        {"none"},
	"session_authorization":       {"default"},
}

// constants are the read-only settings.
var constants = []string{"in_hot_standby", "integer_datetimes", "is_superuser", "max_identifier_length", "max_index_keys", "server_encoding", "server_version", "server_version_num"}

func newSettings(parameters map[string]string, version string) *settings {
	s := &settings{user: parameters["user"], database: parameters["database"], initial: maps.Clone(defaults)}
	if s.database == "" {
		s.database = s.user
	}
	s.initial["server_version"] = serverVersion + " (Tarn " + version + ")"
	s.initial["session_authorization"] = s.user
	for name, v := range parameters {
		switch name := strings.ToLower(name); name {
		case "user", "database", "options", "replication":
		default:
			s.initial[name] = v
		}
	}
	s.initial["timezone"] = defaults["timezone"] // see change
	s.reset()
	return s
}

// check validates a client's startup parameters.
func (s *settings) check() error {
	if s.user == "" {
		return errorf(invalidAuthorization, "the client sent no user name")
	}
	for name, v := range s.initial {
		if !allowed(name, v) && name != "session_authorization" {
			return unsupportedValue(name, v)
		}
	}
	return nil
}

func (s *settings) reset() { s.values = maps.Clone(s.initial) }

func (s *settings) get(name string) string { return s.values[strings.ToLower(name)] }

func (s *settings) known(name string) bool {
	_, ok := s.values[strings.ToLower(name)]
	return ok
}

// all returns a copy of the settings.
func (s *settings) all() map[string]string { return maps.Clone(s.values) }

// allowed reports whether a setting's value matches Tarn's behavior.
func allowed(name, v string) bool {
	forms, ok := fixed[name]
	return !ok || slices.ContainsFunc(forms, func(form string) bool { return strings.HasPrefix(strings.ToLower(v), form) })
}

func unsupportedValue(name, v string) error {
	return errorf(featureNotSupported, "setting %s cannot be %q", name, v).WithHint("SET %s = %s", name, fixed[name][0])
}

// change sets a session parameter. Changes of the time zone are ignored: timestamps are always sent in UTC with their offset,
// and clients convert them.
func (s *settings) change(name, v string) error {
	name = strings.ToLower(name)
	switch {
	case slices.Contains(constants, name):
		return errorf("55P02", "setting %s cannot be changed", name)
	case !allowed(name, v):
		return unsupportedValue(name, v)
	case len(name)+len(v) > maxSettingBytes || len(s.values) >= maxSettings && !s.known(name):
		return errorf(limitExceeded, "a session can have at most %d settings of %d bytes", maxSettings, maxSettingBytes)
	case name == "statement_timeout":
		if _, err := parseTimeout(v); err != nil {
			return err
		}
	case name == "default_transaction_read_only" && accessMode(v) == "":
		return errorf(invalidParameter, "%s must be on or off, not %q", name, v)
	case name == "timezone" || fixed[name] != nil:
		return nil
	}
	s.values[name] = v
	return nil
}

// timeout returns statement_timeout, or 0 for none.
func (s *settings) timeout() time.Duration {
	d, _ := parseTimeout(s.values["statement_timeout"])
	return d
}

// parseTimeout parses milliseconds, or a number with a unit: 500, 5s, 2min.
func parseTimeout(text string) (time.Duration, error) {
	text = strings.ReplaceAll(text, " ", "")
	if millis, err := strconv.ParseInt(text, 10, 32); err == nil && millis >= 0 {
		return time.Duration(millis) * time.Millisecond, nil
	}
	d, err := time.ParseDuration(strings.Replace(text, "min", "m", 1))
	if err != nil || d < 0 {
		return 0, errorf(invalidParameter, "statement_timeout cannot be %q", text).WithHint("SET statement_timeout = '30s'")
	}
	return d, nil
}

// set plans SET and RESET.
func (s *session) set(st syntax.Statement) (job, error) {
	if st.Word(0) == "RESET" {
		return command("RESET", func() error { return s.resetSetting(st.From(1)) }), nil
	}

	rest := st.From(1)
	if word := rest.Word(0); word == "LOCAL" || word == "SESSION" {
		rest = rest.From(1)
	}

	switch mode := rest.AccessMode(); rest.Word(0) {
	case "TRANSACTION":
		return command("SET", func() error { return s.setAccess(mode) }), nil
	case "CHARACTERISTICS":
		return command("SET", func() error { return s.setDefaultAccess(mode) }), nil
	}

	name, v, err := assignment(rest)
	if err != nil {
		return job{}, err
	}
	return command("SET", func() error {
		if strings.EqualFold(v, "default") {
			return s.resetSetting(rest)
		}
		if strings.EqualFold(name, "transaction_read_only") {
			return s.setAccess(accessMode(v))
		}
		return s.settings.change(name, v)
	}), nil
}

// assignment parses name = value, name TO value, TIME ZONE value, NAMES value, ROLE value and AUTHORIZATION value.
func assignment(st syntax.Statement) (name, v string, err error) {
	switch {
	case st.Is(0, "time", "zone"):
		return "timezone", valueText(st.From(2)), nil
	case st.Is(0, "names"):
		return "client_encoding", valueText(st.From(1)), nil
	case st.Is(0, "role") && len(st.Tokens) == 2:
		return "role", valueText(st.From(1)), nil
	case st.Is(0, "authorization"):
		return "session_authorization", valueText(st.From(1)), nil
	}

	for i, t := range st.Tokens {
		if i > 0 && (t.IsSymbol("=") || t.Is("to")) {
			return name, valueText(st.From(i + 1)), nil
		}
		name += t.Name()
		if t.IsSymbol(".") {
			name += "."
		}
	}
	return "", "", errorf(syntaxError, "SET needs a name and a value").WithHint("SET statement_timeout = '30s'")
}

// valueText returns a list of values as SHOW shows it.
func valueText(st syntax.Statement) string {
	var b strings.Builder
	for _, t := range st.Tokens {
		if t.IsSymbol(",") {
			b.WriteString(", ")
			continue
		}
		b.WriteString(t.Value())
	}
	return b.String()
}

func (s *session) resetSetting(st syntax.Statement) error {
	if st.Word(0) == "ALL" {
		s.settings.reset()
		return nil
	}
	name := ""
	if len(st.Tokens) > 0 {
		name = st.Tokens[0].Name()
	}
	if v, ok := s.settings.initial[name]; ok {
		s.settings.values[name] = v
	} else {
		delete(s.settings.values, name)
	}
	return nil
}

// shownSetting returns the setting that SHOW asks for.
func shownSetting(st syntax.Statement) string {
	switch {
	case st.Is(1, "transaction", "isolation", "level"):
		return "transaction_isolation"
	case st.Is(1, "time", "zone"):
		return "timezone"
	case len(st.Tokens) == 2:
		return st.Tokens[1].Name()
	}
	return ""
}

func (s *session) show(name string) job {
	if i := slices.IndexFunc(reported, func(r string) bool { return strings.EqualFold(r, name) }); i >= 0 {
		name = reported[i] // TimeZone, as PostgreSQL writes it
	}
	return job{
		verb:   show,
		schema: func(context.Context) (*arrow.Schema, error) { return textSchema(name), nil },
		open:   func(context.Context) (source, error) { return newText(name, s.shown()[strings.ToLower(name)]), nil },
	}
}
