package source

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// SampledColumn is a column with the type of a file's sample. A column or field without any value has the type
// arrow.Null: {"a":null,"b":1} is a struct<a: null, b: int64>.
type SampledColumn struct {
	schema.Field
	hasKinds bool // the type is from JSON values or the file's schema, where 17 and "17" differ

	// Warning says why the column is text although another type may be meant, and names the option that decides it.
	Warning string

	// IsUndecided is set if no value rules out another type, as 01/02/2024 does not. Other files may then decide.
	IsUndecided bool
}

// SampledColumns returns the columns of a source that was opened without Options.Want.
func (s *Source) SampledColumns() []SampledColumn {
	hasNoValue := map[string]bool{}
	for _, found := range s.findings {
		hasNoValue[found.Column] = found.Why == NoValue
	}

	columns := make([]SampledColumn, len(s.schema.Fields))
	for i, f := range s.schema.Fields {
		sampled := s.sampled[f.Name]
		switch {
		case sampled != nil:
			f.Type = sampled
		case hasNoValue[f.Name]:
			f.Type = arrow.Null
		}
		columns[i] = SampledColumn{Field: f, hasKinds: s.hasKinds && sampled != nil}
		if doubt := s.doubts[f.Name]; doubt.warning != "" {
			columns[i].Warning = fmt.Sprintf("%s: column %q is VARCHAR: %s", s.name, f.Name, doubt.warning)
			columns[i].IsUndecided = doubt.isUndecided
		}
	}
	return columns
}

// SeeColumn plans a column that the table lacks for the sample of one more file. It returns false if no type holds both
// this and the earlier samples, as for a struct and a column of a CSV file. The planned type may lack a few values of
// each sample; see MayLack.
func (e *Evolution) SeeColumn(c SampledColumn) (fits bool) {
	i := e.Index(c.Name)
	if i < 0 {
		i = e.Columns()
		e.Add(c.Field)
	}
	if !c.hasKinds && c.IsInferred && c.Type.ID() != arrow.NULL {
		e.isFromCSV[i] = true
	}

	w := widener{hasKinds: !e.isFromCSV[i], isNew: true, changesScalars: true, resolvesConflicts: true}
	wider := w.forSample(e.planned.Fields[i].Type, c.Type)
	if wider == nil {
		return false
	}
	e.plan(i, e.allowed(i, w, wider))
	return true
}

// forSample widens the type of a new column for the type of a sample. It returns nil if it cannot.
func (w widener) forSample(t, sample arrow.DataType) arrow.DataType {
	union := unionOf(t, sample)
	isVector := schema.Dimensions(t) > 0 // forType would not change it
	switch {
	case arrow.TypeEqual(t, sample):
		return t
	case isVector && union != nil:
		return union
	case w.hasKinds:
		return w.forType(t, sample, 1)
	case hasNoValues(sample):
		return t
	case hasNoValues(t):
		return sample
	}
	return union
}

// hasNoValues reports whether a sampled type stands only for nulls, empty lists and empty objects.
func hasNoValues(t arrow.DataType) bool {
	switch t := t.(type) {
	case *arrow.ListType:
		return hasNoValues(t.Elem())
	case *arrow.StructType:
		return t.NumFields() == 0
	}
	return t.ID() == arrow.NULL
}

// MayLack reports whether the type that SeeColumn has planned may lack values of a sample, as TIMESTAMP_NS lacks the
// year 9999. SeeFirstRows then finds them.
func (e *Evolution) MayLack(c SampledColumn) bool {
	planned := e.planned.Fields[e.Index(c.Name)].Type
	return schema.Converts(c.Type, planned) == schema.SomeValues
}

// AvoidsDouble reports whether a column was planned as DOUBLE, and has a number that no DOUBLE holds. Its type then
// fits only the values that were seen since, so SeeFile must see all files.
func (e *Evolution) AvoidsDouble() bool { return len(e.avoidsDouble) > 0 }
