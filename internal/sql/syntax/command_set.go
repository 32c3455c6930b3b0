package syntax

import "strings"

func (p *commandParser) set() Command {
	isLocal := p.accept("LOCAL")
	if !isLocal && p.key(1) != "AUTHORIZATION" && p.key(1) != "CHARACTERISTICS" {
		p.accept("SESSION")
	}

	switch {
	case p.accept("TRANSACTION"):
		p.name = "SET TRANSACTION"
		return &SetTransactionCommand{Local: true, Modes: p.transactionModes("transaction_")}
	case p.accept("SESSION", "CHARACTERISTICS", "AS", "TRANSACTION"):
		p.name = "SET TRANSACTION"
		return &SetTransactionCommand{Local: isLocal, Modes: p.transactionModes("default_transaction_")}
	}

	c := &SetCommand{Local: isLocal, Name: p.settingName()}
	p.acceptAny("=", "TO")
	if c.Name == "" || !p.settingValue(c) || !p.ended() {
		p.malformed("SET needs a name and a constant",
			"SET statement_timeout = '30s', or SELECT set_config($1, $2, false)")
	}
	return c
}

func (p *commandParser) reset() Command {
	c := &ResetCommand{Name: p.settingName()}
	if c.Name == "" || !p.ended() {
		p.malformed("RESET needs the name of a setting", "RESET ALL")
	}
	return c
}

func (p *commandParser) show() Command {
	c := &ShowCommand{Name: p.settingName()}
	if c.Name == "" || !p.ended() {
		return nil
	}
	return c
}

// standardSettings has the SQL standard's spellings of settings.
var standardSettings = map[string][]string{
	"timezone":              {"TIME", "ZONE"},
	"client_encoding":       {"NAMES"},
	"search_path":           {"SCHEMA"},
	"xmloption":             {"XML", "OPTION"},
	"session_authorization": {"SESSION", "AUTHORIZATION"},
	"transaction_isolation": {"TRANSACTION", "ISOLATION", "LEVEL"},
}

// settingName parses the name of a setting. It returns "" if there is none.
func (p *commandParser) settingName() string {
	for name, words := range standardSettings {
		if p.key(1) != "." && p.accept(words...) {
			return name
		}
	}

	var parts []string
	for more := true; more; more = p.accept(".") {
		if !p.isLabel(0) {
			return ""
		}
		parts = append(parts, p.next().Value())
	}
	return strings.ToLower(strings.Join(parts, "."))
}

// settingValue parses the value of a SET, and reports whether there is one.
func (p *commandParser) settingValue(c *SetCommand) bool {
	isZone := c.Name == "timezone"
	switch {
	case p.accept("DEFAULT") || (isZone && p.accept("LOCAL")):
		c.IsDefault = true
		return true
	case isZone && p.isString(1) && p.accept("INTERVAL"):
		c.IsInterval = true
		c.Value = p.next().Value()
		p.intervalUnit()
		return true
	}

	var values []string
	for more := true; more; more = p.accept(",") {
		sign := p.acceptAny("-", "+")
		if !p.seesConstant() {
			return false
		}
		t := p.next()
		text := t.Value()
		if c.Name == "search_path" && t.Kind == Quoted {
			text = t.Text
		}
		values = append(values, sign+text)
	}
	c.Value = strings.Join(values, ", ")
	return true
}

// seesConstant reports whether a literal or a name comes next.
func (p *commandParser) seesConstant() bool {
	t := p.token(0)
	return t.Kind != Symbol && t.Kind != Parameter && !t.IsUnterminated()
}
