package sql

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Setting is SET, RESET or SHOW of a session setting. A node keeps no sessions: it validates the value, and the client
// sends it with its later statements.
type Setting struct {
	Name    string // TimeZone or ResultCache
	Value   string // in canonical form
	Changes bool   // false for SHOW
}

// Names of the session settings.
const (
	TimeZone    = "TimeZone"
	ResultCache = "result_cache"
)

// withoutSession says how a single statement gets each setting.
var withoutSession = map[string]string{
	TimeZone:    "tarn query --time-zone ZONE, client.WithTimeZone, or the header " + wire.TimeZoneHeader,
	ResultCache: "use tarn sql, the PostgreSQL port or Python",
}

// setting parses SET, RESET and SHOW of a session setting. It returns nil for all other statements. source has the
// current values.
func (p *parser) setting(source wire.Statement) *Setting {
	var s *Setting
	switch {
	case p.accept("SHOW", "TIMEZONE") || p.accept("SHOW", "TIME", "ZONE"):
		s = &Setting{Name: TimeZone, Value: source.TimeZone}
	case p.accept("SHOW", "RESULT_CACHE"):
		s = &Setting{Name: ResultCache, Value: map[bool]string{false: "on", true: "off"}[source.NoResultCache]}
	case p.accept("RESET"):
		s = p.resetSetting()
	case p.accept("SET"):
		s = p.resetSetting()
		_ = p.accept("=") || p.accept("TO")
		if s.Name == ResultCache {
			s.Value = p.resultCacheValue()
		} else {
			s.Value = p.timeZoneValue()
		}
	default:
		return nil
	}
	p.finish()
	return s
}

// resetSetting parses the name of a setting, and returns its change to the default value.
func (p *parser) resetSetting() *Setting {
	p.accept("SESSION")
	switch {
	case p.acceptName("RESULT_CACHE"):
		return &Setting{Name: ResultCache, Value: "on", Changes: true}
	case !p.accept("TIME", "ZONE") && !p.acceptName("TIMEZONE"):
		p.fail(unsupported(fmt.Sprintf("%s %s", p.input.Verb(), p.at(0).text)).
			WithHint("there are two settings: SET TimeZone = 'Europe/Berlin', and SET result_cache = off"))
	}
	return &Setting{Name: TimeZone, Value: "UTC", Changes: true}
}

// acceptName consumes a name, even if it is quoted. name is in upper case.
func (p *parser) acceptName(name string) bool {
	return p.at(0).isName() && upper(p.at(0).text) == name && p.next().isName()
}

func (p *parser) resultCacheValue() string {
	switch upper(p.next().text) {
	case "ON", "TRUE", "YES", "1", "DEFAULT":
		return "on"
	case "OFF", "FALSE", "NO", "0":
		return "off"
	}
	p.fail(fault.Errorf(fault.InvalidArgument, "setting result_cache must be on or off").
		WithHint("SET result_cache = off"))
	return ""
}

func (p *parser) timeZoneValue() string {
	name := p.at(0).text
	switch t := p.at(0); {
	case p.accept("DEFAULT") || p.accept("LOCAL"):
		return "UTC"
	case t.kind == parameter:
		parameter := &syntax.Param{Index: p.input.Tokens[p.pos].Index()}
		p.next()
		p.lower(func(l *lowerer) { name = l.parameter(parameter).Lit.Text })
	case t.kind == str || t.isName():
		p.next()
	default:
		p.syntaxError()
	}

	zone, err := zoneName(name)
	if err != nil {
		p.fail(err)
	}
	return zone
}

// zoneName returns a time zone's canonical name.
func zoneName(name string) (string, error) {
	zone, err := schema.LoadZone(name)
	if err != nil {
		return "", fault.Errorf(fault.InvalidArgument, "%w", err).
			WithHint("use an IANA name, such as Europe/Berlin or UTC")
	}
	return zone.String(), nil
}
