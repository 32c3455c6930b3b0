package replica

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/internal/replication"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

// Check prints what would keep the source from being replicated, or could harm it, and changes nothing. The error is
// fault.InvalidArgument if a finding is an error.
func (r *Replication) Check(ctx context.Context) error {
	source, err := r.Connect(ctx, cdc.Options{URL: r.Config.Source, IsOnce: r.Config.Once})
	if err != nil {
		return err
	}
	defer source.Close()
	tables, err := r.check(ctx, source)
	if err == nil {
		r.printf("%s can be replicated", fault.Count(len(tables), "table"))
	}
	return err
}

// check returns the selected tables.
func (r *Replication) check(ctx context.Context, source cdc.Source) ([]cdc.Table, error) {
	findings, err := source.Check(ctx, r.Config.Jobs)
	if err != nil {
		return nil, err
	}
	names, err := source.Names(ctx)
	if err != nil {
		return nil, err
	}
	findings = append(findings, r.checkPatterns(names)...)
	tables, err := source.Describe(ctx, r.selected(names))
	if err != nil {
		return nil, err
	}
	findings = append(findings, r.checkTables(tables)...)
	findings = append(findings, r.checkColumnPatterns(tables)...)

	failures := 0
	for _, f := range findings {
		r.announce(f)
		if f.IsError {
			failures++
		}
	}
	if failures > 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "the source check found %s; nothing was changed",
			fault.Count(failures, "error"))
	}
	return tables, nil
}

// announce prints a finding, unless it is a warning that this run has printed before.
func (r *Replication) announce(f cdc.Finding) {
	level := "error"
	if !f.IsError {
		level = "warning"
		if _, isRepeated := r.warned.LoadOrStore(f.Message, true); isRepeated {
			return
		}
	}
	r.printf("%s: %s", level, f.Message)
	if f.Hint != "" {
		r.printf("  try: %s", f.Hint)
	}
}

// warn prints the warnings for a result of choose that has no error. Tables and columns can appear after the check.
func (r *Replication) warn(t cdc.Table) {
	for _, f := range slices.Concat(t.Findings, differences(t)) {
		r.announce(f)
	}
}

func (r *Replication) selected(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !r.Config.Selects(name) })
}

// checkPatterns finds misspelled table names.
func (r *Replication) checkPatterns(names []string) (findings []cdc.Finding) {
	patterns := slices.Concat(r.Config.Tables, r.Config.ExcludeTables)
	for _, column := range r.Config.AllColumnPatterns() {
		patterns = append(patterns, column[:strings.LastIndexByte(column, '.')])
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(names, func(name string) bool {
			return replication.MatchesTable([]string{pattern}, name)
		}) {
			message := "no table matches " + pattern + fault.DidYouMean(pattern, names)
			findings = append(findings, cdc.Finding{IsError: !strings.ContainsAny(pattern, "*?["), Message: message})
		}
	}
	if len(r.selected(names)) == 0 {
		findings = append(findings, cdc.Finding{
			IsError: true,
			Message: "no table is selected",
			Hint:    "check the database in the URL, and --tables",
		})
	}
	return findings
}

func (r *Replication) checkTables(tables []cdc.Table) (findings []cdc.Finding) {
	taken := map[string]string{}
	for _, t := range tables {
		findings = append(findings, t.Findings...)
		t.Findings = nil
		chosen, err := r.choose(t)
		findings = append(findings, differences(chosen)...)
		name := ident.Fold(r.lakeName(t.Name))
		if other := taken[name]; other != "" {
			err = nameTaken(t.Name, other)
		}
		taken[name] = t.Name
		if e := fault.FromError(err); err != nil {
			findings = append(findings, cdc.Finding{IsError: true, Message: e.Message, Hint: e.Hint})
		}
	}
	return findings
}

// differences returns the warnings for a replica whose queries can have other results than in the source.
func differences(t cdc.Table) (findings []cdc.Finding) {
	if len(t.Children) > 0 {
		findings = append(findings, cdc.Finding{
			Message: "the replica of " + t.Name + " " + lacksChildren(t.Children),
			Hint:    "replicate the children too, and combine the tables in a view with UNION ALL",
		})
	}

	return slices.Concat(findings,
		columnWarnings(t, "comparisons and sorts of %s in %s may differ: %s", orderDifference),
		columnWarnings(t, "comparisons of %s in %s with patterns, or with text that ends in spaces, may differ: %s",
			paddingDifference),
		columnWarnings(t, "sums and comparisons of %s in %s may fail: %s", digitLimit))
}

// columnWarnings returns a warning for each reason that a stored column has. The format takes the columns, the table
// and the reason.
func columnWarnings(t cdc.Table, format string, reasonOf func(cdc.Column) string) (findings []cdc.Finding) {
	var reasons []string
	columns := map[string][]string{}
	for _, c := range t.Columns {
		reason := reasonOf(c)
		if reason == "" || c.IsOmitted {
			continue
		}
		if columns[reason] == nil {
			reasons = append(reasons, reason)
		}
		columns[reason] = append(columns[reason], strconv.Quote(c.Name))
	}
	for _, reason := range reasons {
		names := strings.Join(columns[reason], ", ")
		findings = append(findings, cdc.Finding{Message: fmt.Sprintf(format, names, t.Name, reason)})
	}
	return findings
}

func orderDifference(c cdc.Column) string {
	if c.IsText {
		return "the lake stores text instead of " + c.SourceType
	}
	return c.Difference
}

func paddingDifference(c cdc.Column) string {
	if !c.IsPadded {
		return ""
	}
	return "the lake lacks the type char(n), and stores its values without their padding"
}

// Decimals within these limits have a common type with each other and with all integers, and have room for the sum of
// ten billion rows.
const (
	safePrecision = 28
	safeScale     = maxDigits - safePrecision
)

func digitLimit(c cdc.Column) string {
	typ, _ := schema.ParseType(c.Type) // choose reports the error
	decimal, isDecimal := typ.(*arrow.Decimal128Type)
	if !isDecimal || c.IsText {
		return ""
	}
	hasRoom := decimal.Precision <= safePrecision && decimal.Scale <= safeScale
	if hasRoom {
		return ""
	}
	return "the lake lacks decimals of more than 38 digits"
}

func lacksChildren(children []string) string {
	return "lacks the rows of its inheritance children " + strings.Join(children, ", ")
}

// checkColumnPatterns finds misspelled column names, which would let a column into the lake.
func (r *Replication) checkColumnPatterns(tables []cdc.Table) (findings []cdc.Finding) {
	for _, pattern := range r.Config.AllColumnPatterns() {
		hasMatch := func(t cdc.Table) bool {
			columns, _ := replication.ColumnPatterns([]string{pattern}, t.Name)
			return columns != nil &&
				slices.ContainsFunc(t.Columns, func(c cdc.Column) bool {
					return replication.Matches(columns[0], c.Name)
				})
		}
		if !slices.ContainsFunc(tables, hasMatch) {
			hasWildcard := strings.ContainsAny(pattern[strings.LastIndexByte(pattern, '.'):], "*?[")
			findings = append(findings, cdc.Finding{
				IsError: !hasWildcard,
				Message: "no column of the selected tables matches " + pattern,
			})
		}
	}
	return findings
}

func nameTaken(table, other string) error {
	return fault.Errorf(fault.InvalidArgument, "%s would have the same name in the lake as %s", table, other).
		WithHint("--exclude-tables %s, and replicate it into another schema", table)
}
