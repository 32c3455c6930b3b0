package chart

import (
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/sink"
)

// data is a query result converted for charting: the horizontal axis and the series of values.
type data struct {
	axis   string // name of the column
	isTime bool
	zone   *time.Location
	labels []string // of the categories; x is their index
	series []series
}

// series is a named sequence of values, drawn as one line or as bars of one color.
type series struct {
	name    string
	measure int // column of the numbers
	isTime  bool
	points  []point // in time order, or else in input order
}

// point is one value of a chart series. x is a category index, or a time in microseconds since 1970.
type point struct {
	x int64
	y float64 // NaN: null
}

func (s series) largest() (most float64) {
	for _, p := range s.points {
		if !math.IsNaN(p.y) {
			most = math.Max(most, math.Abs(p.y))
		}
	}
	return most
}

// roles says how a chart uses a result's columns.
type roles struct {
	axis     int
	isTime   bool
	measures []int
	split    []int // string columns whose values each form a series
}

// assign decides which result column becomes the chart's axis, which columns are plotted, and which split rows into
// series.
func assign(s *arrow.Schema) (roles, error) {
	r := roles{axis: -1}
	for i, f := range s.Fields() {
		if isTime(f.Type) && !r.isTime {
			r.axis = i
			r.isTime = true
		}
	}

	for i, f := range s.Fields() {
		switch {
		case i == r.axis || isTime(f.Type):
		case isNumber(f.Type) && !isDatePart(s, i):
			r.measures = append(r.measures, i)
		case r.axis < 0:
			r.axis = i
		default:
			r.split = append(r.split, i)
		}
	}

	if r.axis < 0 && len(r.measures) > 1 { // such as year(at), count(*)
		r.axis = r.measures[0]
		r.measures = r.measures[1:]
	}
	if r.axis < 0 || len(r.measures) == 0 {
		return r, fault.Errorf(fault.InvalidArgument, "a chart needs a numeric column, and a time or category column").
			WithHint("SELECT country, count(*) FROM orders GROUP BY country")
	}
	return r, nil
}

var datePartName = regexp.MustCompile(
	`(?i)^"?(year|quarter|month|week|weekday|day|dayofweek|hour|minute|extract|date_part)"?(\(|$)`)

// isDatePart reports whether a column is a key such as hour(at), although it has numbers. The last one never is.
func isDatePart(s *arrow.Schema, column int) bool {
	f := s.Field(column)
	return column < s.NumFields()-1 && arrow.IsInteger(f.Type.ID()) && datePartName.MatchString(f.Name)
}

func isTime(t arrow.DataType) bool {
	return t.ID() == arrow.TIMESTAMP || t.ID() == arrow.DATE32 || t.ID() == arrow.DATE64
}

func isNumber(t arrow.DataType) bool {
	return arrow.IsInteger(t.ID()) || arrow.IsFloating(t.ID()) || arrow.IsDecimal(t.ID())
}

// reader converts a query result's rows into chart series.
type reader struct {
	roles
	names  []string // of the columns
	data   *data
	byKey  map[string]int   // series of a measure and its texts
	labels map[string]int64 // categories of a result with several series
}

func read(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error]) (*data, error) {
	r, err := assign(s)
	if err != nil {
		return nil, err
	}

	in := reader{roles: r, byKey: map[string]int{}, labels: map[string]int64{}}
	for _, f := range s.Fields() {
		in.names = append(in.names, sink.Printable(f.Name))
	}
	in.data = &data{axis: in.names[r.axis], isTime: r.isTime, zone: zoneOf(s.Field(r.axis).Type)}

	for batch, err := range batches {
		if err != nil {
			return nil, err
		}
		for row := range int(batch.NumRows()) {
			in.add(batch, row)
		}
	}
	if len(in.data.series) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "the result has no rows to draw")
	}
	for _, s := range in.data.series {
		if r.isTime {
			slices.SortStableFunc(s.points, func(a, b point) int { return int(max(-1, min(1, a.x-b.x))) })
		}
	}
	return in.data, nil
}

func zoneOf(t arrow.DataType) *time.Location {
	if ts, ok := t.(*arrow.TimestampType); ok {
		if zone, err := ts.GetZone(); err == nil && zone != nil {
			return zone
		}
	}
	return time.UTC
}

// add appends one result row's numeric values to their chart series.
func (r *reader) add(batch arrow.RecordBatch, row int) {
	var x int64
	if r.isTime {
		if batch.Column(r.axis).IsNull(row) {
			return
		}
		x = microseconds(batch.Column(r.axis), row)
	} else {
		x = r.category(label(batch.Column(r.axis), row))
	}

	var key []string
	for _, c := range r.split {
		key = append(key, label(batch.Column(c), row))
	}
	for _, m := range r.measures {
		s := r.seriesOf(m, strings.Join(key, ", "))
		s.points = append(s.points, point{x, number(batch.Column(m), row)})
	}
}

// category returns the position of a label on a bar chart's category axis, adding it if it is new. If no column splits
// the rows into series, each row is a category of its own, even if labels repeat.
func (r *reader) category(label string) int64 {
	x, known := r.labels[label]
	if !known || len(r.split) == 0 {
		x = int64(len(r.data.labels))
		r.labels[label] = x
		r.data.labels = append(r.data.labels, label)
	}
	return x
}

func (r *reader) seriesOf(measure int, key string) *series {
	id := strconv.Itoa(measure) + " " + key
	at, known := r.byKey[id]
	if !known {
		name := r.names[measure]
		switch {
		case key != "" && len(r.measures) > 1:
			name = key + " " + name
		case key != "":
			name = key
		}
		at = len(r.data.series)
		r.byKey[id] = at
		r.data.series = append(r.data.series, series{name: name, measure: measure, isTime: r.isTime})
	}
	return &r.data.series[at]
}

func label(a arrow.Array, row int) string {
	if a.IsNull(row) {
		return "NULL"
	}
	return sink.Printable(a.ValueStr(row))
}

// number returns a value as a float64. Nulls and infinities become NaN, because they cannot be plotted.
func number(a arrow.Array, row int) float64 {
	if a.IsNull(row) {
		return math.NaN()
	}
	v, err := strconv.ParseFloat(a.ValueStr(row), 64)
	if err != nil || math.IsInf(v, 0) {
		return math.NaN()
	}
	return v
}

func microseconds(a arrow.Array, row int) int64 {
	switch a := a.(type) {
	case *array.Timestamp:
		return a.Value(row).ToTime(a.DataType().(*arrow.TimestampType).Unit).UnixMicro()
	case *array.Date32:
		return a.Value(row).ToTime().UnixMicro()
	case *array.Date64:
		return a.Value(row).ToTime().UnixMicro()
	}
	return 0
}
