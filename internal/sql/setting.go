package sql

import (
	"strconv"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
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
	TimeZone:    "tarn query --time-zone ZONE, client.WithTimeZone, or the header " + transport.TimeZoneHeader,
	ResultCache: "use tarn sql, the PostgreSQL port or Python",
}

// setting lowers SET, RESET or SHOW. source has the current values.
func (d *definitionLowerer) setting(x *syntax.Setting, source wire.Statement) *Setting {
	s := &Setting{Name: ResultCache, Changes: x.Verb != "SHOW"}
	if x.IsTimeZone {
		s.Name = TimeZone
	}

	switch {
	case x.IsTimeZone && s.Changes:
		s.Value = d.timeZoneValue(x.Value)
	case x.IsTimeZone:
		s.Value = source.TimeZone
	case s.Changes:
		s.Value = d.resultCacheValue(x.Value)
	default:
		s.Value = map[bool]string{false: "on", true: "off"}[source.NoResultCache]
	}

	if s.Changes && !source.Session {
		d.failStatement(fault.Errorf(fault.Unsupported, "%s needs a session, and would have no effect here", x.Verb).
			WithHint("%s", withoutSession[s.Name]))
	}
	return s
}

func (d *definitionLowerer) resultCacheValue(x *syntax.Atom) string {
	if x == nil {
		return "on"
	}
	switch upper(x.Text) {
	case "ON", "TRUE", "YES", "1", "DEFAULT":
		return "on"
	case "OFF", "FALSE", "NO", "0":
		return "off"
	}
	d.failAt(x.Span, fault.Errorf(fault.InvalidArgument, "setting result_cache must be on or off").
		WithHint("SET result_cache = off"))
	return ""
}

func (d *definitionLowerer) timeZoneValue(x *syntax.Atom) string {
	if x == nil {
		return "UTC"
	}
	name := x.Text
	if x.Kind == syntax.Parameter {
		index, _ := strconv.Atoi(name[1:]) // scan has checked it
		d.lower(func(l *lowerer) { name = l.parameter(&syntax.Param{Index: index}).Lit.Text })
	}

	zone, err := zoneName(name)
	d.failAt(x.Span, err)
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
