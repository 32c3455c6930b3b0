package source

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
)

// ColumnOptions map the columns of a file to those of a table. Letter case does not matter in names.
type ColumnOptions struct {
	Rename  map[string]string // new names by the names in the file
	Select  []string          // if not empty, all other columns are skipped; before or after Rename
	Exclude []string          // columns that are skipped

	// Constants are added to each row, and so is the file's path in the column FileName, unless that is empty. They
	// replace the file's own columns of these names.
	Constants []Part
	FileName  string

	// FormerNames has the table's names of columns by their earlier names, which are folded.
	FormerNames map[string]string

	// Expected has the columns of Options.Want that a file should have. A file whose header or schema lacks one is
	// refused if its value is true. Otherwise the source has a warning.
	Expected map[string]bool
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return ident.Equal(other, name) })
}

// tableName returns the name that a column of the file gets, or "" if it is skipped.
func (o ColumnOptions) tableName(name string) string {
	current := cmp.Or(o.FormerNames[ident.Fold(name)], name)
	renamed := current
	for from, to := range o.Rename {
		if ident.Equal(from, name) {
			current = name
			renamed = to
		}
	}

	isSelected := len(o.Select) == 0 || hasName(o.Select, name) || hasName(o.Select, renamed)
	isReplaced := isPart(o.Constants, renamed) || ident.Equal(o.FileName, renamed)
	if !isSelected || isReplaced || hasName(o.Exclude, name) || hasName(o.Exclude, current) {
		return ""
	}
	return renamed
}

// tableNames is tableNamesOfKeys for a header or a schema, which cannot have two names of one column.
func (s *Source) tableNames(names []string) ([]string, error) {
	mapped, err := s.tableNamesOfKeys(names)
	for i, name := range mapped {
		isFormer := name != "" && name == s.columns.FormerNames[ident.Fold(names[i])]
		if isFormer && (hasName(mapped[:i], name) || hasName(mapped[i+1:], name)) {
			return nil, fault.Errorf(fault.SchemaMismatch,
				"%s: has the column %q, and also its former name %q", s.name, name, names[i]).
				WithHint("give renamed columns their new names: --rename OLD=NEW,…; or skip one: --exclude-columns")
		}
	}
	return mapped, err
}

// tableNamesOfKeys is tableName for all columns of the file. It fails if they are all skipped.
func (s *Source) tableNamesOfKeys(names []string) ([]string, error) {
	o := s.columns
	mapped := make([]string, len(names))
	for i, name := range names {
		mapped[i] = o.tableName(name)
	}
	for _, name := range slices.Concat(o.Select, o.Exclude, slices.Sorted(maps.Keys(o.Rename))) {
		isFormerName := func(other string) bool { return ident.Equal(o.FormerNames[ident.Fold(other)], name) }
		isInFile := hasName(names, name) || slices.ContainsFunc(names, isFormerName)
		if !isInFile && !hasName(mapped, cmp.Or(o.Rename[name], name)) {
			s.warn("an option names the column %q, which the file lacks%s", name, fault.DidYouMean(name, names))
		}
	}

	if len(names) > 0 && len(keptNames(mapped)) == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s: %w without the skipped columns", s.name, ErrEmpty).
			WithHint("its columns are %.200s", strings.Join(names, ", "))
	}
	return mapped, nil
}

// keptNames returns a result of tableNames without the skipped columns.
func keptNames(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" })
}

// LacksColumns is part of each warning about ColumnOptions.Expected. Such a warning has no value of the file.
const LacksColumns = "lacks the table's"

// missingColumns describes the expected columns that are not at any of the positions in target, or returns "".
func (s *Source) missingColumns(target *schema.Schema, positions []int) (text string, isRequired bool) {
	isPresent := make([]bool, len(target.Fields))
	for _, p := range positions {
		if p >= 0 {
			isPresent[p] = true
		}
	}
	var missing []string
	for p, f := range target.Fields {
		if required, isExpected := s.columns.Expected[f.Name]; isExpected && !isPresent[p] {
			missing = append(missing, fmt.Sprintf("%q", f.Name))
			isRequired = isRequired || required
		}
	}

	switch len(missing) {
	case 0:
		return "", false
	case 1:
		return LacksColumns + " column " + missing[0], isRequired
	}
	return fmt.Sprintf("%s columns %.500s", LacksColumns, joinWords(missing)), isRequired
}

// checkMissing refuses or reports the expected columns that a file with a header or schema lacks.
func (s *Source) checkMissing(target *schema.Schema, positions []int) error {
	text, isRequired := s.missingColumns(target, positions)
	if isRequired {
		return fault.Errorf(fault.SchemaMismatch, "%s: %s", s.name, text).
			WithHint("--allow-missing-columns loads nulls instead; --constant 'COLUMN=VALUE' gives all rows a value")
	}
	if text != "" {
		s.warn("%s, so the rows have nulls there; --allow-missing-columns accepts that", text)
	}
	return nil
}

// openWithConstants opens a file, and adds the columns of ColumnOptions.Constants and FileName.
func openWithConstants(ctx context.Context, path string, opts Options) (*Source, error) {
	constants := slices.Clone(opts.Columns.Constants)
	if opts.Columns.FileName != "" {
		constants = append(constants, Part{Name: opts.Columns.FileName, Text: path})
	}
	for _, c := range constants {
		if opts.Want != nil && opts.Want.Index(c.Name) < 0 {
			return nil, errNotInTable(nameOf(path), c.Name, opts.Want)
		}
	}

	inner := opts
	inner.Types = withoutTypes(opts.Types, constants)
	inner.Parts = slices.DeleteFunc(slices.Clone(opts.Parts), func(p Part) bool { return isPart(constants, p.Name) })
	inner.Want, _ = withoutParts(path, opts.Want, constants) // they are all in the table
	s, err := openPath(ctx, path, inner)
	if err != nil {
		return nil, err
	}
	if err := s.addParts(constants, opts); err != nil {
		s.Close()
		return nil, fault.FromError(err).WithHint("correct the value of --constant, or the column of --filename")
	}
	return s, nil
}

func errNotInTable(file, name string, table *schema.Schema) *fault.Error {
	return fault.Errorf(fault.SchemaMismatch, "%s: column %q is not in the table%s",
		file, name, fault.DidYouMean(name, table.Names())).
		WithHint("add the column (tarn table alter … add '%s TYPE')", name)
}

// extraColumnHint says how to load a file with a column that the table lacks. Renaming comes first if the file also
// lacks a column, because a second column for the same values would split them.
func extraColumnHint(name string, names []string, table *schema.Schema) string {
	skip := "--exclude-columns " + fault.ShellWord(listItem(name))
	for _, f := range table.Fields {
		if !hasName(names, f.Name) && !f.HasDefault() {
			return fmt.Sprintf(
				"if it is the table's column %q: --rename %s; otherwise --evolve adds it, and %s skips it",
				f.Name, fault.ShellWord(listItem(name)+"="+listItem(f.Name)), skip)
		}
	}
	return fmt.Sprintf("add the column (tarn table alter … add '%s TYPE'), or skip it: %s", name, skip)
}

// listItem returns a name as the list of an option needs it.
func listItem(name string) string {
	if !strings.ContainsAny(name, `,="'()[]`) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
