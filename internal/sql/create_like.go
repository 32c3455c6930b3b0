package sql

// Like is the clause LIKE table [{INCLUDING | EXCLUDING} option …] of CREATE TABLE.
type Like struct {
	Table    string
	Position int // the number of columns that the statement itself defines before it

	// The parts that are copied besides names, types and NOT NULL. Indexes includes the primary key.
	Comments, Constraints, Defaults, Identity, Indexes bool
}

// maxLikes bounds the columns that a short statement can copy before their number is checked.
const maxLikes = 16

// like parses what follows LIKE.
func (p ddlParser) like(position int) Like {
	l := Like{Table: p.tableName(), Position: position}
	options := map[string][]*bool{
		"ALL":         {&l.Comments, &l.Constraints, &l.Defaults, &l.Identity, &l.Indexes},
		"COMMENTS":    {&l.Comments},
		"CONSTRAINTS": {&l.Constraints},
		"DEFAULTS":    {&l.Defaults},
		"IDENTITY":    {&l.Identity},
		"INDEXES":     {&l.Indexes},
		"COMPRESSION": nil, "GENERATED": nil, "STATISTICS": nil, "STORAGE": nil, // no column has these
	}
	for p.sees("INCLUDING") || p.sees("EXCLUDING") {
		isIncluded := p.next().is("INCLUDING")
		parts, isKnown := options[upper(p.at(0).text)]
		if !isKnown {
			p.syntaxError()
		}
		p.next()
		for _, part := range parts {
			*part = isIncluded
		}
	}
	return l
}
