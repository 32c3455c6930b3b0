package syntax

import "slices"

// SelectInto returns the statement that PostgreSQL's SELECT … INTO stands for, or nil for any other statement:
//
//	SELECT a INTO TEMP t FROM u
//	CREATE TEMP TABLE t AS SELECT a FROM u
//
// The error is an *Error.
func (s Statement) SelectInto() (*Utility, error) {
	into := s.findInto()
	if into < 0 {
		return nil, nil
	}

	p := newParser(s.From(into+1), DuckDB)
	create := NewUtility("CREATE TABLE")
	if p.isName(1) || p.key(1) == "TABLE" { // otherwise the next word is the name
		p.acceptAny("LOCAL", "GLOBAL", "UNLOGGED")
		if p.acceptAny("TEMP", "TEMPORARY") != "" {
			create = NewUtility("CREATE TEMP TABLE")
		}
		p.accept("TABLE")
	}
	table := p.tableName(Created)
	if p.err != nil {
		return nil, p.err
	}

	withoutInto := slices.Concat(s.Tokens[:into], p.rest().Tokens)
	query, err := Join(s.text, withoutInto).ParseAs(PostgreSQL)
	if err != nil {
		return nil, err
	}
	create.Parts = append(create.Parts, table, NewKeywords("AS"), query)
	return create, nil
}

// findInto returns the index of the keyword INTO outside the brackets of a SELECT, or -1.
func (s Statement) findInto() int {
	if s.Verb() != "SELECT" {
		return -1
	}
	for i := 0; i < s.Len(); i = s.Closing(i) + 1 {
		if s.Is(i, "into") && !s.Is(i-1, "as") && !s.isSymbol(i-1, ".") {
			return i
		}
	}
	return -1
}
