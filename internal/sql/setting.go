package sql

import (
	"fmt"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Setting is SET, RESET or SHOW of the time zone, the only session setting. A node keeps no sessions: it validates the zone, and
// the client sends the zone with its later statements.
type Setting struct {
	TimeZone string // canonical name
	Changes  bool   // false for SHOW
}

// setting parses SET, RESET and SHOW TimeZone. It returns nil for all other statements. current is the session's zone.
func (p *parser) setting(current string) *Setting {
	s := &Setting{TimeZone: "UTC", Changes: true}
	switch {
	case p.accept("SHOW", "TIMEZONE") || p.accept("SHOW", "TIME", "ZONE"):
		s = &Setting{TimeZone: current}
	case p.accept("RESET"):
		p.timeZoneName()
	case p.accept("SET"):
		p.timeZoneName()
		s.TimeZone = p.timeZoneValue()
	default:
		return nil
	}
	p.finish()
	return s
}

func (p *parser) timeZoneName() {
	p.accept("SESSION")
	if p.accept("TIME", "ZONE") || p.at(0).isName() && upper(p.at(0).text) == "TIMEZONE" && p.next().isName() {
		return
	}
	p.fail(unsupported(fmt.Sprintf("%s %s", p.outline.Verb(), p.at(0).text)).WithHint("the only setting is the time zone: SET TimeZone = 'Europe/Berlin'"))
}

func (p *parser) timeZoneValue() string {
	_ = p.accept("=") || p.accept("TO")
	name := p.at(0).text
	switch t := p.at(0); {
	case p.accept("DEFAULT") || p.accept("LOCAL"):
		return "UTC"
	case t.kind == parameter:
		name = p.parameter().e.Lit.Text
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
		return "", fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("use an IANA name, such as Europe/Berlin or UTC")
	}
	return zone.String(), nil
}
