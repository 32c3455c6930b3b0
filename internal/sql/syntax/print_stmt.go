package syntax

func (n *Insert) print(p *printer) {
	p.node(n.With)
	p.words("INSERT")
	p.wordsIf(n.Or != "", "OR")
	p.words(n.Or)
	if n.Overwrite {
		p.words("OVERWRITE")
		_ = p.noise("INTO") || p.noise("TABLE")
	} else {
		p.words("INTO")
	}

	p.node(n.Table)
	p.wordsIf(n.ByName, "BY NAME")
	p.identList("", n.Columns)
	p.words(string(n.Overriding))
	p.wordsIf(n.Source == nil, "DEFAULT VALUES")
	p.node(n.Source)
	p.node(n.OnConflict)
	printList(p, "RETURNING", n.Returning)
}

func (n *OnConflict) print(p *printer) {
	p.words("ON CONFLICT")
	p.identList("", n.Columns)
	p.wordsIf(n.Constraint.Name != "", "ON CONSTRAINT")
	p.ident(n.Constraint, asColumn)
	p.clause("WHERE", n.IndexWhere)
	p.wordsIf(len(n.Set) == 0, "DO NOTHING")
	printList(p, "DO UPDATE SET", n.Set)
	p.clause("WHERE", n.Where)
}

func (n *Assignment) print(p *printer) {
	p.path(n.Column, asColumn)
	p.identList("", n.Columns)
	p.clause("=", n.Value)
}

func (n *Update) print(p *printer) {
	p.node(n.With)
	p.clause("UPDATE", n.Table)
	printList(p, "SET", n.Set)
	printList(p, "FROM", n.From)
	p.clause("WHERE", n.Where)
	printList(p, "RETURNING", n.Returning)
}

func (n *Delete) print(p *printer) {
	p.node(n.With)
	p.clause("DELETE FROM", n.Table)
	printList(p, "USING", n.Using)
	p.clause("WHERE", n.Where)
	printList(p, "RETURNING", n.Returning)
}

func (n *Merge) print(p *printer) {
	p.node(n.With)
	p.clause("MERGE INTO", n.Table)
	p.clause("USING", n.Source)
	p.clause("ON", n.On)
	p.identList("USING", n.Using)
	for _, when := range n.Whens {
		p.node(when)
	}
	printList(p, "RETURNING", n.Returning)
}

func (n *MergeWhen) print(p *printer) {
	p.words("WHEN")
	p.words(string(n.Match))
	p.clause("AND", n.Condition)
	p.words("THEN")
	p.words(n.Action)

	p.wordsIf(n.ByName, "BY NAME")
	printList(p, "SET", n.Set)
	p.identList("", n.Columns)
	p.words(string(n.Overriding))
	if n.Values != nil {
		p.words("VALUES")
		p.valuesRow(n.Values)
	}
	p.wordsIf(n.DefaultValues, "DEFAULT VALUES")
	p.node(n.Message)
}

func (n *ExplainStmt) print(p *printer) {
	p.words("EXPLAIN")
	p.wordsIf(n.Analyze, "ANALYZE") // DuckDB would read the option ANALYZE false as ANALYZE
	p.wordsIf(n.Format != "", "( FORMAT "+n.Format+" )")
	p.node(n.Body)
}

func (n *Utility) print(p *printer) {
	for _, part := range n.Parts {
		p.node(part)
	}
}

func (n *ColumnDef) print(p *printer) {
	p.ident(n.Name, asColumn)
	for _, part := range n.Parts {
		p.node(part)
	}
}

func (n *ColumnDefault) print(p *printer) { p.clause("DEFAULT", n.X) }

func (n *Check) print(p *printer) {
	p.words("CHECK")
	p.enclosed(n.X)
}
