package syntax

import "strings"

func (p *commandParser) copyRows() Command {
	if p.written.CopiedFile() != "" {
		return nil
	}

	c := &CopyCommand{Options: map[string][]string{}}
	if closing := p.pos + p.after(0) - 1; p.accept("(") {
		c.Query = p.nested(closing)
		p.expect(")")
	} else {
		c.TableColumns = p.tableColumns()
	}
	c.IsInput = c.Table != nil && p.accept("FROM", "STDIN")
	if !c.IsInput && !p.accept("TO", "STDOUT") && p.err == nil {
		return nil
	}

	p.accept("WITH")
	if p.accept("(") {
		for more := !p.sees(")"); more; more = p.accept(",") {
			p.copyOption(c.Options)
		}
		p.expect(")")
	}
	for !p.ended() {
		name, arguments := p.oldCopyOption()
		c.Options[name] = arguments
	}
	return c
}

// copyOption parses name [argument | (argument, …)], and adds it to options.
func (p *commandParser) copyOption(options map[string][]string) {
	name := p.label().Folded()
	if _, isRepeated := options[name]; isRepeated {
		p.malformed("COPY option "+upper(name)+" is repeated", "")
	}
	switch {
	case p.seesAny(",", ")"):
		options[name] = nil
	case p.sees("("):
		options[name] = parenList(p.parser, p.copyArgument)
	default:
		options[name] = []string{p.copyArgument()}
	}
}

// oldCopyOption parses an option in the syntax before PostgreSQL 9.0, as in WITH CSV HEADER.
func (p *commandParser) oldCopyOption() (name string, arguments []string) {
	name = strings.ToLower(p.key(0))
	switch {
	case p.accept("CSV") || p.accept("BINARY"):
		return "format", []string{name}
	case p.accept("HEADER") || p.accept("FREEZE"):
		return name, nil
	case p.accept("FORCE", "NOT", "NULL"):
		name = "force_not_null"
	case p.accept("FORCE", "NULL"):
		name = "force_null"
	case p.accept("FORCE", "QUOTE"):
		name = "force_quote"
	default:
		p.expectAny("DELIMITER", "NULL", "QUOTE", "ESCAPE", "ENCODING")
		p.accept("AS")
	}
	return name, commaList(p.parser, p.copyArgument)
}

func (p *commandParser) copyArgument() string {
	if !p.seesConstant() && !p.sees("*") {
		p.unexpected()
	}
	return p.next().Value()
}
