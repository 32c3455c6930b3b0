package syntax

// Each method lists the fields of a node in the order of the text. TestEveryNode finds a missing field.

func (*Ident) walk(visitor)    {}
func (*Verbatim) walk(visitor) {}
func (*Literal) walk(visitor)  {}
func (*Param) walk(visitor)    {}
func (*Default) walk(visitor)  {}

func (n *Opaque) walk(v visitor) { visitList(v, &n.Parts) }

func (n *ColumnRef) walk(v visitor) { visitIdents(v, &n.Path) }

func (n *Star) walk(v visitor) {
	visitIdents(v, &n.Table)
	visitList(v, &n.Exclude)
	visitList(v, &n.Replace)
	visitList(v, &n.Rename)
}

func (n *Paren) walk(v visitor) { visit(v, &n.X) }

func (n *Unary) walk(v visitor) { visit(v, &n.X) }

func (n *Binary) walk(v visitor) {
	visit(v, &n.Left)
	visit(v, &n.Right)
}

func (n *Logical) walk(v visitor) { visitList(v, &n.Args) }

func (n *Is) walk(v visitor) { visit(v, &n.X) }

func (n *Like) walk(v visitor) {
	visit(v, &n.X)
	visit(v, &n.Pattern)
	visit(v, &n.Escape)
}

func (n *Between) walk(v visitor) {
	visit(v, &n.X)
	visit(v, &n.Low)
	visit(v, &n.High)
}

func (n *In) walk(v visitor) {
	visit(v, &n.X)
	visitList(v, &n.List)
	visit(v, &n.Query)
	visit(v, &n.Array)
}

func (n *Quantified) walk(v visitor) {
	visit(v, &n.X)
	visit(v, &n.Query)
	visit(v, &n.Array)
}

func (n *Collate) walk(v visitor) {
	visit(v, &n.X)
	visitIdents(v, &n.Collation)
}

func (n *Cast) walk(v visitor) {
	visit(v, &n.X)
	visit(v, &n.Type)
}

func (n *TypeName) walk(v visitor) {
	visitIdents(v, &n.Schema)
	visitList(v, &n.Args)
	visit(v, &n.Arrow)
	own(v, &n.Bounds)
}

func (n *Interval) walk(v visitor) { visit(v, &n.X) }

func (n *Case) walk(v visitor) {
	visit(v, &n.X)
	visitList(v, &n.Whens)
	visit(v, &n.Else)
}

func (n *When) walk(v visitor) {
	visit(v, &n.Condition)
	visit(v, &n.Result)
}

func (n *Call) walk(v visitor) {
	visit(v, &n.Receiver)
	visitIdents(v, &n.Name)
	visitList(v, &n.Args)
	own(v, &n.Keywords)
	visitList(v, &n.OrderBy)
	visitList(v, &n.WithinGroup)
	visit(v, &n.Filter)
	visit(v, &n.Over)
}

func (n *NamedArg) walk(v visitor) {
	visitIdent(v, &n.Name)
	visit(v, &n.X)
}

func (n *Window) walk(v visitor) {
	visitIdent(v, &n.Name)
	visitIdent(v, &n.Base)
	visitList(v, &n.PartitionBy)
	visitList(v, &n.OrderBy)
	visit(v, &n.Frame)
}

func (n *Lambda) walk(v visitor) {
	visitIdents(v, &n.Params)
	visit(v, &n.Body)
}

func (n *Subquery) walk(v visitor) { visit(v, &n.Query) }

func (n *Array) walk(v visitor) { visitList(v, &n.Elements) }

func (n *Row) walk(v visitor) { visitList(v, &n.Values) }

func (n *Subscript) walk(v visitor) {
	visit(v, &n.X)
	visit(v, &n.Index)
}

func (n *Field) walk(v visitor) {
	visit(v, &n.X)
	visitIdent(v, &n.Name)
}

func (n *GroupingSet) walk(v visitor) { visitList(v, &n.Args) }

func (n *Query) walk(v visitor) {
	visit(v, &n.With)
	visit(v, &n.Body)
	visitList(v, &n.OrderBy)
	visit(v, &n.Limit)
	visit(v, &n.Locking)
}

func (n *With) walk(v visitor) { visitList(v, &n.CTEs) }

func (n *CTE) walk(v visitor) {
	visitIdent(v, &n.Name)
	visitIdents(v, &n.Columns)
	visitList(v, &n.Key)
	visit(v, &n.Body)
}

func (n *Select) walk(v visitor) {
	if n.FromFirst {
		visitList(v, &n.From)
	}
	visitList(v, &n.DistinctOn)
	visitList(v, &n.Items)
	if !n.FromFirst {
		visitList(v, &n.From)
	}
	visit(v, &n.Where)
	visitList(v, &n.GroupBy)
	visit(v, &n.Having)
	visitList(v, &n.Windows)
	visit(v, &n.Qualify)
	visit(v, &n.Sample)
}

func (n *SelectItem) walk(v visitor) {
	visit(v, &n.X)
	visitIdent(v, &n.Alias)
}

func (n *OrderItem) walk(v visitor) { visit(v, &n.X) }

func (n *Limit) walk(v visitor) {
	visit(v, &n.Count)
	visit(v, &n.Offset)
}

func (n *SetOp) walk(v visitor) {
	visit(v, &n.Left)
	visit(v, &n.Right)
}

func (n *Values) walk(v visitor) { visitList(v, &n.Rows) }

func (n *TableQuery) walk(v visitor) { visit(v, &n.Table) }

func (n *Describe) walk(v visitor) {
	visit(v, &n.Query)
	visit(v, &n.Table)
	visitIdents(v, &n.From)
}

func (n *Pivot) walk(v visitor) {
	visit(v, &n.Source)
	visitList(v, &n.On)
	visitList(v, &n.Using)
	visitList(v, &n.GroupBy)
}

func (n *PivotColumn) walk(v visitor) {
	visit(v, &n.X)
	visitList(v, &n.Values)
	visit(v, &n.Query)
}

func (n *TableRef) walk(v visitor) {
	visitIdents(v, &n.Path)
	visitAlias(v, &n.Alias)
	visit(v, &n.AsOf)
	visit(v, &n.Sample)
}

func (n *AsOf) walk(v visitor) { visit(v, &n.Value) }

func (n *SampleSize) walk(v visitor) { visit(v, &n.X) }

func (n *DerivedTable) walk(v visitor) {
	visit(v, &n.Query)
	visitAlias(v, &n.Alias)
	visit(v, &n.Sample)
}

func (n *TableFunction) walk(v visitor) {
	visit(v, &n.Call)
	visitAlias(v, &n.Alias)
	visit(v, &n.Sample)
}

func (n *JoinedTable) walk(v visitor) {
	visit(v, &n.Left)
	visit(v, &n.Right)
	visit(v, &n.On)
	visitIdents(v, &n.Using)
}

func (n *ParenTable) walk(v visitor) {
	visit(v, &n.X)
	visitAlias(v, &n.Alias)
	visit(v, &n.Sample)
}

func (n *Insert) walk(v visitor) {
	visit(v, &n.With)
	visit(v, &n.Table)
	visitIdents(v, &n.Columns)
	visit(v, &n.Source)
	visit(v, &n.OnConflict)
	visitList(v, &n.Returning)
}

func (n *OnConflict) walk(v visitor) {
	visitIdents(v, &n.Columns)
	visitIdent(v, &n.Constraint)
	visit(v, &n.IndexWhere)
	visitList(v, &n.Set)
	visit(v, &n.Where)
}

func (n *Assignment) walk(v visitor) {
	visitIdents(v, &n.Column)
	visitIdents(v, &n.Columns)
	visit(v, &n.Value)
}

func (n *Update) walk(v visitor) {
	visit(v, &n.With)
	visit(v, &n.Table)
	visitList(v, &n.Set)
	visitList(v, &n.From)
	visit(v, &n.Where)
	visitList(v, &n.Returning)
}

func (n *Delete) walk(v visitor) {
	visit(v, &n.With)
	visit(v, &n.Table)
	visitList(v, &n.Using)
	visit(v, &n.Where)
	visitList(v, &n.Returning)
}

func (n *Merge) walk(v visitor) {
	visit(v, &n.With)
	visit(v, &n.Table)
	visit(v, &n.Source)
	visit(v, &n.On)
	visitIdents(v, &n.Using)
	visitList(v, &n.Whens)
	visitList(v, &n.Returning)
}

func (n *MergeWhen) walk(v visitor) {
	visit(v, &n.Condition)
	visitList(v, &n.Set)
	visitIdents(v, &n.Columns)
	visit(v, &n.Values)
	visit(v, &n.Message)
}

func (n *ExplainStmt) walk(v visitor) { visit(v, &n.Body) }

func (n *Utility) walk(v visitor) { visitList(v, &n.Parts) }

func (n *ColumnDef) walk(v visitor) {
	visitIdent(v, &n.Name)
	visitList(v, &n.Parts)
}

func (n *ColumnDefault) walk(v visitor) { visit(v, &n.X) }

func (n *Check) walk(v visitor) { visit(v, &n.X) }
