package source

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// SeeFile reads a whole file, and plans for its values. It reports whether the plan has changed; earlier values may
// then need another pass. The error is that of Open with the planned schema, as for columns that must be added first.
// Later errors only end the pass, because the load will report them. Of opts, only the settings of the format apply.
func (e *Evolution) SeeFile(ctx context.Context, path string, opts Options) (hasChanged bool, _ error) {
	return e.seeBatches(ctx, path, opts, math.MaxInt)
}

// SeeFirstRows is SeeFile for the first batch of a file.
func (e *Evolution) SeeFirstRows(ctx context.Context, path string, opts Options) (hasChanged bool, _ error) {
	return e.seeBatches(ctx, path, opts, 1)
}

func (e *Evolution) seeBatches(ctx context.Context, path string, opts Options, limit int) (hasChanged bool, _ error) {
	before := e.revision
	opts.evolution = e
	opts.surveyedBatches = limit
	opts.Want = e.Schema()
	opts.Types = nil
	opts.Columns.Expected = nil
	opts.Sequences = convert.Placeholders
	opts.MaxRejects = math.MaxInt64
	src, err := Open(ctx, path, opts)
	if err != nil {
		return e.revision != before, err
	}
	defer src.Close()

	if src.fitsByType && src.members == nil {
		return e.revision != before, nil
	}
	for _, err := range src.Batches() {
		if fault.IsCode(err, fault.SchemaMismatch) { // a later member of an archive has other columns
			return e.revision != before, err
		}
		limit--
		if limit == 0 {
			break
		}
	}
	return e.revision != before, nil
}

// watchText wraps the appender of a CSV column, so that e sees the fields that fail. e may be nil.
func (e *Evolution) watchText(s *columnSpelling, add cellAppender) cellAppender {
	if e == nil {
		return add
	}
	isUntyped := e.isUntyped(s.column)
	return func(text []byte) error {
		if add(text) == nil && !isUntyped {
			return nil
		}
		canonical, err := s.respell(stringView(text)) // an option decides a value with two meanings, not a type
		if err == nil && canonical != "" && !(isUntyped && slices.Contains(nullTokens, canonical)) {
			e.seeText(s.column, []byte(canonical))
		}
		return nil // a reject would only cost time
	}
}

// isUntyped reports whether a planned column has had no value, so that it is read as text. e may be nil.
func (e *Evolution) isUntyped(column string) bool {
	return e != nil && e.planned.Fields[e.Index(column)].Type.ID() == arrow.NULL
}

func (e *Evolution) seeText(column string, text []byte) {
	i := e.Index(column)
	w := e.widenerOf(i)
	e.plan(i, e.allowed(i, w, w.forText(e.planned.Fields[i].Type, text)))
}

// columnSurvey shows a column of a file with a schema to an Evolution.
type columnSurvey struct {
	evolution *Evolution
	widener   widener
	column    int
	stored    arrow.DataType // planned when the file was opened
	values    arrow.DataType // of the file

	changesKind bool // the values conflict with the column even if they can be cast
}

func (e *Evolution) surveyColumn(column schema.Field, values arrow.DataType, epochUnit string) *columnSurvey {
	s := &columnSurvey{evolution: e, column: e.Index(column.Name), stored: column.Type, values: values}
	s.widener = e.widenerOf(s.column)
	s.widener.hasKinds = !e.isFromCSV[s.column]
	s.widener.hasEpochUnit = epochUnit != ""
	s.changesKind = s.widener.resolvesConflicts && s.widener.changesKind(column.Type, values)
	return s
}

// fitsByType reports whether no value can change the column.
func (s *columnSurvey) fitsByType() bool {
	return !s.changesKind && schema.Converts(s.values, s.stored) == schema.AllValues
}

// watch wraps the cast of the column, which may be nil, so that the evolution sees the values that do not fit.
func (s *columnSurvey) watch(cast arrayCaster) arrayCaster {
	if cast == nil {
		s.seeType()
		return nullsOf(s.stored)
	}
	return func(a arrow.Array) (arrow.Array, error) {
		converted, err := cast(a)
		if err != nil || (s.changesKind && a.NullN() < a.Len()) {
			s.seeType()
		}
		if err != nil {
			s.seeValues(a)
			return schema.Nulls(mem, s.stored, a.Len())
		}
		return converted, nil
	}
}

func (s *columnSurvey) planned() arrow.DataType { return s.evolution.planned.Fields[s.column].Type }

func (s *columnSurvey) plan(t arrow.DataType) {
	s.evolution.plan(s.column, s.evolution.allowed(s.column, s.widener, t))
}

func (s *columnSurvey) seeType() { s.plan(s.widener.forType(s.planned(), s.values, 1)) }

func (s *columnSurvey) seeValues(a arrow.Array) {
	if !s.widener.resolvesConflicts || schema.Evolves(s.values, s.planned()) == schema.AllValues {
		return
	}
	var value jsonValue
	var text []byte
	format := schema.JSONOf(a)
	for row := range a.Len() {
		if a.IsNull(row) {
			continue
		}
		text = format(text[:0], row)
		if _, err := value.parse(text, true); err == nil {
			s.plan(s.widener.forMisfit(s.planned(), s.values, Node{&value, 0}))
		}
	}
}

// jsonSurvey shows the rows of a JSON file to an Evolution, and builds no batches.
type jsonSurvey struct {
	*jsonReader
	ctx       context.Context
	evolution *Evolution
	notation  notation
	batches   int // it ends after the rows of that many full batches
}

func (s *jsonSurvey) next() (arrow.RecordBatch, error) {
	for rows := 0; s.ctx.Err() == nil; rows++ {
		if rows/batchRows >= s.batches {
			return nil, io.EOF
		}
		err := s.scan.next()
		if _, isBadLine := errors.AsType[errLine](err); isBadLine {
			continue
		}
		if err != nil {
			return nil, err
		}
		s.seeRow(Node{&s.scan.v, 0})
	}
	return nil, s.ctx.Err()
}

func (s *jsonSurvey) seeRow(row Node) {
	e := s.evolution
	if s.byKey == nil {
		s.seeValue(e.Index(s.fields[0].Name), row)
		return
	}
	for key, member := range row.Members {
		switch i, ok := s.byKey[string(key)]; {
		case ok && i != skippedKey:
			s.seeValue(e.Index(s.fields[i].Name), member)
		case !ok && !member.IsNull():
			s.seeLateKey(string(key), member)
		}
	}
}

// seeLateKey plans for a key that is neither a column nor in the sample.
func (s *jsonSurvey) seeLateKey(key string, member Node) {
	e := s.evolution
	key = s.mapping.tableName(key)
	if e.Index(key) < 0 && mendName(key, 0) == key && e.Columns() < maxColumns {
		e.addUntyped(key)
	}
	if i := e.Index(key); i >= 0 {
		s.seeValue(i, member)
	}
}

func (s *jsonSurvey) seeValue(column int, n Node) {
	e := s.evolution
	if t := e.planned.Fields[column].Type; isCalendar(t) && n.is(nodeString) && s.notation.decides(n.Text(), t) {
		return
	}
	w := e.widenerOf(column)
	w.hasKinds = !e.isFromCSV[column]
	e.plan(column, e.allowed(column, w, w.forValue(e.planned.Fields[column].Type, n, 1)))
}
