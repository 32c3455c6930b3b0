package sql

import (
	"fmt"
	"math"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Show is a statement that the node answers from its catalog.
type Show struct {
	Kind  ShowKind
	Name  string
	Limit int64 // of the versions in a history
}

// ShowKind is the information that a Show requests.
type ShowKind uint8

// The kinds of Show.
const (
	ShowCreate  ShowKind = iota // SHOW CREATE {TABLE | VIEW} name
	ShowHistory                 // {DESCRIBE | SHOW} HISTORY name [LIMIT n]
	ShowColumns                 // DESCRIBE name; DuckDB describes everything other than tables
	ShowTasks                   // SHOW CREATE {TASK name | ALL TASKS}
)

// show lowers a Show. It returns nil for other statements.
func (d *definitionLowerer) show() *Show {
	switch x := d.definition.(type) {
	case *syntax.ShowCreate:
		return d.showCreate(x)
	case *syntax.ShowHistory:
		s := &Show{Kind: ShowHistory, Name: d.tableName(x.Name), Limit: math.MaxInt64}
		if x.Limit != nil {
			var err error
			s.Limit, err = positive(x.Limit.Text, "LIMIT")
			d.failAt(x.Limit.Span, err)
		}
		return s
	}

	table := d.input.DescribedTable()
	if table == nil || checkSchema(d.name(table.Qualifier(1))) != nil {
		return nil
	}
	return &Show{Kind: ShowColumns, Name: d.tableName(table)}
}

func (d *definitionLowerer) showCreate(x *syntax.ShowCreate) *Show {
	s := &Show{Kind: ShowTasks, Limit: math.MaxInt64}
	switch {
	case !x.IsTask:
		s.Kind = ShowCreate
		s.Name = d.tableName(x.Name)
	case x.Name != nil:
		s.Name = d.taskName(x.Name)
	}
	return s
}

// FormatCreate returns the SQL that creates an empty table or a view with the same definition.
func FormatCreate(info wire.TableInfo) string {
	name := FormatTableName(info.Name)
	if info.View != nil {
		return formatView(name, info.View)
	}

	if v := info.Options.View; v != nil {
		return formatMaterialized(name, formatClauses(info), v) + formatIndexes(info)
	}
	return fmt.Sprintf("CREATE TABLE %s (\n  %s\n)%s;%s",
		name, strings.Join(formatElements(info), ",\n  "), formatClauses(info), formatIndexes(info))
}

// formatIndexes returns a statement for each index that is not a constraint, each on a new line.
func formatIndexes(info wire.TableInfo) (text string) {
	for _, i := range info.Options.Indexes {
		if !i.IsConstraint {
			text += "\n" + FormatIndex(i, FormatTableName(info.Name), formatName)
			text += clauseIf(i.NotEnforced, "NOT ENFORCED") + ";"
		}
	}
	return text
}

// formatClauses returns the clauses that follow a table's columns, each on a new line.
func formatClauses(info wire.TableInfo) (text string) {
	s := info.Schema.Schema()
	if len(info.PartitionBy) > 0 {
		text += "\nPARTITION BY (" +
			join(info.PartitionBy, func(t schema.Transform) string { return t.Format(s, formatName) }) + ")"
	}
	if len(info.SortBy) > 0 {
		text += "\nSORTED BY (" + join(info.SortBy, func(k schema.SortKey) string { return formatSortKey(s, k) }) + ")"
	}
	if info.Options.Comment != "" {
		text += "\nCOMMENT " + expr.Str(info.Options.Comment).String()
	}
	if options := formatOptions(info.Options); options != "" {
		text += "\nWITH (" + options + ")"
	}
	return text
}

func formatView(name string, v *wire.View) string {
	text := "CREATE VIEW " + name
	if v.Columns != nil {
		text += " (" + joinNames(v.Columns) + ")"
	}
	if v.Security != "" {
		text += " WITH (" + string(v.Security) + ")"
	}
	text += " AS " + v.Query
	if v.Comment != "" {
		text += fmt.Sprintf(";\nCOMMENT ON VIEW %s IS %s", name, expr.Str(v.Comment))
	}
	for _, column := range v.Output {
		if comment := v.ColumnComments[column]; comment != "" {
			text += fmt.Sprintf(";\nCOMMENT ON COLUMN %s.%s IS %s", name, formatName(column), expr.Str(comment))
		}
	}
	return text + ";"
}

// formatElements returns a table's columns and constraints.
func formatElements(info wire.TableInfo) (elements []string) {
	for _, f := range info.Schema.Fields {
		elements = append(elements, formatColumn(f))
	}
	if o := info.Options; o.PrimaryKeyName != "" {
		elements = append(
			elements,
			fmt.Sprintf("CONSTRAINT %s PRIMARY KEY (%s)", formatName(o.PrimaryKeyName), joinNames(o.PrimaryKey)),
		)
	} else if len(o.PrimaryKey) > 0 {
		elements = append(elements, fmt.Sprintf("PRIMARY KEY (%s)", joinNames(o.PrimaryKey)))
	}
	for _, c := range info.Options.Checks {
		elements = append(elements, formatCheck(c))
	}
	for _, i := range info.Options.Indexes {
		if i.IsConstraint {
			elements = append(elements, "CONSTRAINT "+formatName(i.Name)+" "+FormatUnique(i, formatName))
		}
	}
	for _, k := range info.Options.ForeignKeys {
		definition := FormatForeignKey(k, FormatTableName(k.Table), formatName)
		elements = append(elements, "CONSTRAINT "+formatName(k.Name)+" "+definition)
	}
	return elements
}

func formatCheck(c wire.Check) string {
	return fmt.Sprintf("CONSTRAINT %s CHECK (%s)", formatName(c.Name), FormatExpr(c.Condition))
}

func formatColumn(f schema.Field) string {
	text := formatName(f.Name) + " " + schema.TypeText(f.Type)
	if f.Declared.Restricts() && f.Type.ID() == arrow.STRING {
		text = formatName(f.Name) + " " + upper(f.Declared.String())
	}
	if f.IsInferred {
		text += " INFERRED"
	}
	if !f.Nullable {
		text += " NOT NULL"
	}
	if f.Default.Identity != "" {
		text += " " + formatIdentity(f.Default)
	} else if f.HasDefault() {
		text += " DEFAULT " + f.Default.SQL
	}
	if f.Doc != "" {
		text += " COMMENT " + expr.Str(f.Doc).String()
	}
	return text
}

func formatSortKey(s *schema.Schema, k schema.SortKey) string {
	column := formatName(s.Fields[s.ByID(k.FieldID)].Name)
	if k.Desc {
		return column + " DESC"
	}
	return column
}

// formatOptions returns the options that differ from their defaults, except the primary key.
func formatOptions(o wire.TableOptions) string {
	var options []string
	for _, name := range OptionNames {
		value := optionText(o, name)
		if name != "primary_key" && value != optionText(wire.DefaultTableOptions(), name) {
			options = append(options, name+" = "+expr.Str(value).String())
		}
	}
	return strings.Join(options, ", ")
}

// FormatTableName returns a table's name as SQL.
func FormatTableName(name string) string {
	in, table := wire.SplitName(name)
	if in == "" {
		return formatName(table)
	}
	return formatName(in) + "." + formatName(table)
}

// formatName quotes a name if necessary.
func formatName(name string) string {
	if syntax.IsColumnKeyword(name) {
		return syntax.QuoteName(name)
	}
	return expr.Col(name).String()
}

func joinNames(names []string) string { return join(names, formatName) }
