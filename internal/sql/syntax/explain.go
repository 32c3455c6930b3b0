package syntax

import (
	"fmt"
	"strings"
)

// Explain is the prefix EXPLAIN [ANALYZE] [(option, …)] of a statement.
type Explain struct {
	Analyze bool
	Format  string // in lower case; "": text
	End     int    // index of the first token of the explained statement; 0 if there is no prefix
}

// Explain returns the statement's EXPLAIN prefix. It rejects options other than ANALYZE and FORMAT.
func (s Statement) Explain() (e Explain, err error) {
	if !s.Is(0, "explain") {
		return e, nil
	}
	e.Analyze = s.Is(1, "analyze") || s.Is(1, "analyse")
	e.End = 1
	if e.Analyze {
		e.End++
	}
	if s.Is(e.End, "verbose") {
		return e, unknownOption("VERBOSE")
	}
	if !s.isSymbol(e.End, "(") || s.word(e.End+1) == "" || queryWords[s.word(e.End+1)] {
		return e, nil
	}

	for more := true; more; more = s.isSymbol(e.End, ",") {
		option := s.word(e.End + 1)
		value := ""
		e.End += 2
		if e.End < len(s.Tokens) && s.Tokens[e.End].Kind != Symbol {
			value = strings.ToLower(s.Tokens[e.End].Value())
			e.End++
		}
		if err := e.set(option, value); err != nil {
			return e, err
		}
	}
	if !s.isSymbol(e.End, ")") {
		return e, fmt.Errorf("the options of EXPLAIN must be separated by commas")
	}
	e.End++
	return e, nil
}

var (
	booleans = map[string]bool{"": true, "true": true, "on": true, "1": true, "false": false, "off": false, "0": false}
	formats  = WordSet("graphviz html json mermaid yaml")
)

func (e *Explain) set(option, value string) error {
	on, isBoolean := booleans[value]
	switch {
	case (option == "ANALYZE" || option == "ANALYSE") && isBoolean:
		e.Analyze = on
	case option == "FORMAT" && value == "text":
		e.Format = ""
	case option == "FORMAT" && formats[value]:
		e.Format = value
	default:
		return unknownOption(strings.TrimSpace(option + " " + value))
	}
	return nil
}

func unknownOption(option string) error {
	return fmt.Errorf("the EXPLAIN option %s is not supported; the options are ANALYZE and FORMAT", option)
}
