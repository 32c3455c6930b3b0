package pgfunc

import (
	"fmt"
	"strings"
)

// NumberDigits returns the greatest precision and scale of the results of to_number for a template.
func NumberDigits(template string) (precision, scale int, err error) {
	t, err := parseNumberTemplate(template)
	if err != nil {
		return 0, 0, err
	}
	return max(t.whole+t.fraction, 1), t.fraction, nil
}

// numberParser reads a text by a template. As in PostgreSQL, each place consumes a character, even if it is no digit.
type numberParser struct {
	template        *numberTemplate
	rest            string
	sign            string
	whole, fraction string
	isAfterPoint    bool
}

// toNumber returns the text of a number. The caller casts it, because a DECIMAL needs a constant scale.
func toNumber(text, template string) (*string, error) {
	t, err := parseNumberTemplate(template)
	if err != nil || template == "" {
		return nil, err
	}

	p := &numberParser{template: t, rest: text}
	for _, item := range t.items {
		switch item.pattern {
		case "0", "9", ".":
			p.readPlace(item.pattern != ".")
		case ",":
			if !t.fillMode {
				p.rest = strings.TrimPrefix(p.rest, ",")
			}
		case "MI", "SG":
			isPlusForMinus := item.pattern == "MI" && strings.HasPrefix(p.rest, "+")
			if !isPlusForMinus && !p.readSign() {
				p.skipSymbol()
			}
		case "L":
			p.skipSymbol()
		case "TH":
			return nil, unsupported("to_number does not support the pattern TH")
		case "":
			p.rest = skipCharacter(p.rest)
		}
	}
	if p.whole+p.fraction == "" {
		return nil, fmt.Errorf("invalid input syntax for type numeric: %.40q", text)
	}
	return new(p.sign + "0" + p.whole + "." + p.fraction + "0"), nil
}

// skipSymbol skips a character that cannot be a part of the number.
func (p *numberParser) skipSymbol() {
	if strings.IndexAny(p.rest, "0123456789.,+-") != 0 {
		p.rest = skipCharacter(p.rest)
	}
}

func (p *numberParser) readSign() (found bool) {
	switch {
	case strings.HasPrefix(p.rest, "+"):
		p.sign = "+"
	case strings.HasPrefix(p.rest, "-"), p.template.sign == "PR" && strings.HasPrefix(p.rest, "<"):
		p.sign = "-"
	default:
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *numberParser) readPlace(isForDigit bool) {
	t := p.template
	p.rest = strings.TrimPrefix(p.rest, " ")
	if isForDigit && p.sign+p.whole+p.fraction == "" {
		p.readSign()
	}
	if p.rest == "" {
		return
	}

	c := p.rest[:1]
	p.rest = p.rest[1:]
	isRead := true
	switch {
	case isDigit(c[0]) && !p.isAfterPoint:
		p.whole += c
	case isDigit(c[0]) && len(p.fraction) < t.fraction:
		p.fraction += c
	case c == "." && t.hasPoint && !p.isAfterPoint:
		p.isAfterPoint = true
	default:
		isRead = false
	}

	switch {
	case p.sign != "" || p.whole+p.fraction == "":
	case t.sign == "S" && isRead:
		p.readSign()
	case (t.sign == "MI" || t.sign == "SG") && (c == "-" || c == "+"):
		p.sign = c
	}
}
