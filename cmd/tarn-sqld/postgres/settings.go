package postgres

import (
	"cmp"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
)

// settings are a session's configuration parameters, by name in lower case. The maps are never modified, so a copy of
// the struct is a snapshot, which a rollback restores.
type settings struct {
	user     string
	database string
	initial  map[string]string // for RESET
	session  map[string]string // in force after COMMIT
	current  map[string]string // session, and the values of SET LOCAL
}

const (
	maxSettings     = 300  // in a session
	maxSettingBytes = 1024 // of a name and its value
)

// newSettings returns the settings for a client's startup parameters.
func newSettings(startup map[string]string, version string) (settings, error) {
	s := settings{
		user:     startup["user"],
		database: cmp.Or(startup["database"], startup["user"]),
		current:  map[string]string{},
	}
	if s.user == "" {
		return s, errorf(invalidAuthorization, "the client sent no user name")
	}
	for name, d := range definitions {
		s.current[name] = d.initial
	}
	s.current["server_version"] = serverVersion + " (Tarn " + version + ")"
	s.initial = s.current

	given, err := parseOptions(startup["options"])
	if err != nil {
		return s, err
	}
	for name, v := range startup {
		if name != "user" && name != "database" && name != "options" {
			given[strings.ToLower(name)] = v
		}
	}
	for name, v := range given {
		if err := s.set(name, v, true); err != nil {
			return s, err
		}
	}

	s.initial = s.current
	s.session = s.current
	return s, nil
}

// parseOptions parses the startup parameter that has PGOPTIONS: -c name=value or --name=value, with \ before a literal
// space.
func parseOptions(text string) (map[string]string, error) {
	const space = "\x00" // which no startup parameter contains
	given := map[string]string{}
	words := strings.Fields(strings.NewReplacer(`\\`, `\`, `\ `, space).Replace(text))
	for i := 0; i < len(words); i++ {
		option := words[i]
		if option == "-c" && i+1 < len(words) {
			i++
			option += words[i]
		}
		name, v, ok := strings.Cut(option, "=")
		if !ok || (!strings.HasPrefix(name, "-c") && !strings.HasPrefix(name, "--")) {
			return nil, errorf(syntaxError, "unsupported startup option %q", option).
				WithHint("PGOPTIONS='-c name=value'")
		}
		given[strings.ReplaceAll(strings.ToLower(name[2:]), "-", "_")] = strings.ReplaceAll(v, space, " ")
	}
	return given, nil
}

func (s *settings) get(name string) string { return s.current[name] }

func (s *settings) known(name string) bool {
	_, ok := s.current[name]
	return ok
}

// set changes a setting for the session or, if local is set, until the transaction ends.
func (s *settings) set(name, v string, local bool) error {
	canonical, err := s.parse(name, v)
	if err == nil {
		s.store(name, canonical, local)
	}
	return err
}

// reset is like set, for the value at the start of the session.
func (s *settings) reset(name string, local bool) error {
	if _, err := s.definition(name); err != nil {
		return err
	}
	s.store(name, s.initial[name], local)
	return nil
}

// resetAll resets all settings except those of the transaction.
func (s *settings) resetAll() {
	before := s.current
	s.session = s.initial
	s.current = s.initial
	for _, name := range characteristics {
		s.store(name, before[name], true)
	}
}

func (s *settings) store(name, v string, local bool) {
	s.current = withValue(s.current, name, v)
	if !local {
		s.session = withValue(s.session, name, v)
	}
}

// withValue returns values with one setting changed. It does not modify the map.
func withValue(values map[string]string, name, v string) map[string]string {
	if before, ok := values[name]; ok && before == v {
		return values
	}
	values = maps.Clone(values)
	values[strings.Clone(name)] = strings.Clone(v) // not the whole statement
	return values
}

// parse returns the canonical form of a setting's value, or an error if Tarn cannot honor it.
func (s *settings) parse(name, v string) (string, error) {
	d, err := s.definition(name)
	switch {
	case err != nil:
		return "", err
	case len(name)+len(v) > maxSettingBytes:
		return "", errorf(limitExceeded, "a setting can have at most %d bytes", maxSettingBytes)
	case (name == "role" || name == "session_authorization") && v == s.user:
		return v, nil
	case name == "role" && !strings.EqualFold(v, "none"):
		return "", errorf(featureNotSupported, "SET ROLE is not supported").
			WithHint("tarn access explain USER TABLE shows the access of another user")
	}

	if name == "datestyle" && strings.EqualFold(v, "ISO") { // it keeps the order of the fields
		v = cmp.Or(s.get(name), v)
	}
	canonical, err := d.parse(v)
	if err != nil {
		e := coded(err)
		return "", errorf(e.code, "setting %s cannot be %q: %s", name, v, e.message).
			WithHint("SET %s = '%s'", name, s.initial[name])
	}
	return canonical, nil
}

// definition returns the definition of a setting that may be changed. A name with a dot is an application's own
// setting.
func (s *settings) definition(name string) (definition, error) {
	d, defined := definitions[name]
	switch {
	case defined && d.parse == nil:
		return d, errorf(readOnlySetting, "setting %s cannot be changed", name)
	case defined:
		return d, nil
	case !strings.Contains(name, "."):
		return d, errUnknownSetting(name)
	case len(s.current) >= maxSettings && !s.known(name):
		return d, errorf(limitExceeded, "a session can have at most %d settings", maxSettings)
	}
	return definition{parse: anyText}, nil
}

func errUnknownSetting(name string) error {
	return errorf(unknownSetting, "unrecognized configuration parameter %q", name).WithHint("SHOW ALL")
}

// duration returns a timeout, or 0 for none.
func (s *settings) duration(name string) time.Duration {
	d, _ := parseDuration(s.get(name)) // set has checked it
	return d
}

func (s *settings) zone() *time.Location {
	_, zone, _ := parseZone(s.get("timezone")) // set has checked it
	return zone
}

func (s *settings) style() value.Style {
	digits, _ := strconv.Atoi(s.get("extra_float_digits")) // set has checked it
	return value.Style{Zone: s.zone(), ISOIntervals: s.get("intervalstyle") == "iso_8601", ExtraFloatDigits: digits}
}

func (s *settings) dateOrder() convert.DateOrder {
	return value.DateOrder(s.get("datestyle"))
}

// inputRules returns the rules for parameters and the rows of COPY.
func (s *settings) inputRules() convert.Rules {
	rules := value.Rules(s.zone())
	rules.DateOrder = s.dateOrder()
	return rules
}
