package syntax

import "strings"

func (n *Query) print(p *printer) {
	p.node(n.With)
	p.queryBody(n.Body, unionLevel)
	printList(p, "ORDER BY", n.OrderBy)
	p.node(n.Limit)
	p.node(n.Locking)
}

// queryBody prints a body, in parentheses if it is a whole query, or a set operation below the given level.
func (p *printer) queryBody(body QueryBody, least int) {
	switch body := body.(type) {
	case *Query:
		p.enclosed(body)
	case *SetOp:
		p.grouped(body, setOpLevels[body.Op] < least)
	default:
		p.node(body)
	}
}

func (n *With) print(p *printer) {
	p.words("WITH")
	p.wordsIf(n.Recursive, "RECURSIVE")
	printList(p, "", n.CTEs)
}

func (n *CTE) print(p *printer) {
	p.ident(n.Name, asColumn)
	p.identList("", n.Columns)
	printParenList(p, "USING KEY", n.Key)
	p.words("AS")
	p.words(n.Materialized)
	p.enclosed(n.Body)
}

func (n *Select) print(p *printer) {
	if n.FromFirst {
		printList(p, "FROM", n.From)
	}
	if !n.FromFirst || !n.selectsAll() || p.wrote("SELECT") {
		p.words("SELECT")
		p.distinct(n.Distinct || len(n.DistinctOn) > 0)
		printParenList(p, "ON", n.DistinctOn)
		printList(p, "", n.Items)
	}
	if !n.FromFirst {
		printList(p, "FROM", n.From)
	}

	p.clause("WHERE", n.Where)
	p.wordsIf(n.GroupByAll, "GROUP BY ALL")
	printList(p, "GROUP BY", n.GroupBy)
	p.clause("HAVING", n.Having)
	printList(p, "WINDOW", n.Windows)
	p.clause("QUALIFY", n.Qualify)
	p.node(n.Sample)
}

// selectsAll reports whether the select clause is exactly SELECT *.
func (n *Select) selectsAll() bool {
	if len(n.Items) != 1 || n.Items[0].Alias.Name != "" || n.Distinct || len(n.DistinctOn) > 0 {
		return false
	}
	star, isStar := n.Items[0].X.(*Star)
	return isStar && len(star.Table)+len(star.Exclude)+len(star.Replace)+len(star.Rename) == 0
}

func (n *SelectItem) print(p *printer) {
	p.node(n.X)
	p.as(n.Alias, asLabel)
}

func (n *OrderItem) print(p *printer) {
	p.node(n.X)
	p.words(n.Direction)
	p.wordsIf(n.Nulls != "", "NULLS")
	p.words(n.Nulls)
}

func (n *Limit) print(p *printer) {
	switch {
	case n.Count == nil:
		p.wordsIf(n.Offset == nil, "LIMIT ALL")
	case n.Percent:
		p.clause("LIMIT", n.Count)
		p.words("%")
	default:
		p.clause("LIMIT", n.Count)
	}
	p.clause("OFFSET", n.Offset)
}

func (n *SetOp) print(p *printer) {
	p.queryBody(n.Left, setOpLevels[n.Op])
	p.words(n.Op)
	if n.All {
		p.words("ALL")
	} else {
		p.noise("DISTINCT")
	}
	p.wordsIf(n.ByName, "BY NAME")
	p.queryBody(n.Right, setOpLevels[n.Op]+1)
}

func (n *Values) print(p *printer) {
	p.words("VALUES")
	for i, row := range n.Rows {
		p.wordsIf(i > 0, ",")
		p.valuesRow(row)
	}
}

func (p *printer) valuesRow(row *Row) {
	p.within(row.Span, func() { printParenList(p, "", row.Values) })
}

func (n *TableQuery) print(p *printer) { p.clause("TABLE", n.Table) }

func (n *Describe) print(p *printer) {
	p.words(n.Verb)
	p.node(n.Query)
	p.node(n.Table)
	p.words(n.Listing)
	p.wordsIf(len(n.From) > 0, "FROM")
	p.path(n.From, asColumn)
}

func (n *Pivot) print(p *printer) {
	p.either("PIVOT", "PIVOT_WIDER")
	p.node(n.Source)
	printList(p, "ON", n.On)
	printList(p, "USING", n.Using)
	printList(p, "GROUP BY", n.GroupBy)
}

func (n *PivotColumn) print(p *printer) {
	if n.Query == nil && len(n.Values) == 0 {
		in, isIn := n.X.(*In)
		isEnum := isIn && in.Array != nil
		p.grouped(n.X, !isEnum && p.dialect.precedenceOf(n.X) <= precLike) // or its IN (…) would list the values
		return
	}
	p.operand(n.X, precPostfix)
	p.words("IN (")
	p.node(n.Query)
	printList(p, "", n.Values)
	p.words(")")
}

func (n *TableRef) print(p *printer) {
	p.wordsIf(n.Only, "ONLY")
	switch {
	case n.Reader != nil:
		p.insert(n.Reader.format(n.Name()))
	case n.IsString && n.Role == Argument:
		p.quoted(Text, "", joinPath(n.Path))
	case n.IsString && len(n.Path) == 1:
		p.quoted(Text, "", n.Name())
	default:
		p.path(n.Path, asColumn)
	}

	// Tarn accepts the version on either side of the alias, and DuckDB only after it.
	if n.AsOf != nil && n.AsOf.source != nil && n.AsOf.Start() == p.original().from && !n.AsOf.At {
		p.node(n.AsOf)
		p.alias(n.Alias)
	} else {
		p.alias(n.Alias)
		p.node(n.AsOf)
	}
	p.node(n.Sample)
}

// joinPath is the inverse of splitPath.
func joinPath(path Path) string {
	names := Names(path)
	for i, part := range path {
		if part.Quoted || strings.ContainsAny(part.Name, `."`) {
			names[i] = QuoteName(part.Name)
		}
	}
	return strings.Join(names, ".")
}

func (n *AsOf) print(p *printer) {
	switch {
	case n.Unit == "SINCE":
		p.words("SINCE VERSION")
		p.operand(n.Value, precSign)
	case n.At:
		p.clause("AT ( "+n.Unit+" =>", n.Value)
		p.words(")")
	default:
		p.words("AS OF " + n.Unit)
		p.operand(n.Value, precSign)
	}
}

func (n *SampleSize) print(p *printer) {
	p.operand(n.X, precSign)
	p.words(n.Unit)
}

func (n *DerivedTable) print(p *printer) {
	p.wordsIf(n.Lateral, "LATERAL")
	p.enclosed(n.Query)
	p.alias(n.Alias)
	p.node(n.Sample)
}

func (n *TableFunction) print(p *printer) {
	p.wordsIf(n.Lateral, "LATERAL")
	p.node(n.Call)
	p.wordsIf(n.Ordinality, "WITH ORDINALITY")
	p.alias(n.Alias)
	p.node(n.Sample)
}

func (n *ParenTable) print(p *printer) {
	p.enclosed(n.X)
	p.alias(n.Alias)
	p.node(n.Sample)
}

func (n *JoinedTable) print(p *printer) {
	p.node(n.Left)
	p.wordsIf(n.Natural, "NATURAL")
	p.wordsIf(n.AsOf, "ASOF")
	p.words(string(n.Kind))
	if n.isOuter() {
		p.noise("OUTER")
	} else if n.Kind == InnerJoin {
		p.noise("INNER")
	}
	p.words("JOIN")

	switch n.Right.(type) {
	case *JoinedTable, *Opaque:
		p.grouped(n.Right, !n.needsCondition()) // otherwise the condition ends the right side
	default:
		p.node(n.Right)
	}
	p.clause("ON", n.On)
	p.identList("USING", n.Using)
}
