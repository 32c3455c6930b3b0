package lake

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/sqld/duck"
)

// DuckDB truncates zoned timestamps to microseconds. That is acceptable in a query result, but not for values written to a
// table:
//
//	UPDATE log SET at = old.at FROM old WHERE old.id = log.id
//
// For such statements DuckDB gets the timestamps without their zone (UTC), a type for which it keeps nanoseconds. If the
// statement also needs the zone, a value that would lose digits is an error.

// nanoseconds is how a statement treats the nanoseconds of zoned timestamps.
type nanoseconds byte

const (
	cutOff  nanoseconds = iota
	checked             // truncating a value is an error
	exact               // like checked, but timestamps are passed without a zone and keep all digits
)

// nanosecondsOf returns the strictest nanosecond handling that a statement may need.
func nanosecondsOf(s wire.Forwarded) nanoseconds {
	if s.Target != nil || strings.HasSuffix(s.SQL, wire.StoredMark) || strings.HasSuffix(s.SQL, wire.CreatedMark) {
		return exact
	}
	return cutOff
}

// isCut reports whether t is a zoned nanosecond timestamp, which DuckDB truncates to microseconds.
func isCut(t arrow.DataType) bool {
	time, ok := t.(*arrow.TimestampType)
	return ok && time.Unit == arrow.Nanosecond && time.TimeZone != ""
}

// anyCut reports whether any table has a column whose nanoseconds DuckDB truncates.
func anyCut(tables map[int64]*table) bool {
	for _, t := range tables {
		if slices.ContainsFunc(t.info.Schema.Schema().Fields, func(f schema.Field) bool { return isCut(f.Type) }) {
			return true
		}
	}
	return false
}

// typeOf returns the type with which a column is passed to DuckDB: nanosecond timestamps drop their zone if all digits must be
// kept.
func (n nanoseconds) typeOf(t arrow.DataType) arrow.DataType {
	if n == exact && isCut(t) && t.ID() == arrow.TIMESTAMP {
		return &arrow.TimestampType{Unit: arrow.Nanosecond}
	}
	return t
}

// watch converts a table's timestamps for DuckDB, and fails if nanoseconds that must be kept would be lost.
func (n nanoseconds) watch(table string, rows iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range rows {
			if err == nil {
				batch, err = n.convert(table, batch)
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
	}
}

func (n nanoseconds) convert(table string, batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	if n == cutOff || !slices.ContainsFunc(batch.Schema().Fields(), func(f arrow.Field) bool { return isCut(f.Type) }) {
		return batch, nil
	}
	fields := slices.Clone(batch.Schema().Fields())
	columns := slices.Clone(batch.Columns())
	for i, f := range fields {
		to := n.typeOf(f.Type)
		switch {
		case strings.HasPrefix(f.Name, wire.KeptMark): // it becomes text
		case to != f.Type:
			d := columns[i].Data()
			fields[i].Type = to
			columns[i] = array.MakeFromData(array.NewData(to, d.Len(), d.Buffers(), nil, d.NullN(), d.Offset()))
		case losesDigits(columns[i]):
			return nil, fault.Errorf(fault.Unsupported, "table %q, column %q: DuckDB would truncate the nanoseconds of type %s, and stored values are never rounded implicitly", table, f.Name, schema.TypeText(f.Type)).
				WithHint("omit the column, or avoid time zone functions and casts to text on it; use CREATE TABLE and then INSERT INTO … SELECT; single-table statements without DuckDB functions keep all digits")
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows()), nil
}

// losesDigits reports whether truncation to microseconds would change a timestamp in the array.
func losesDigits(a arrow.Array) bool {
	times, ok := a.(*array.Timestamp)
	if !ok || !isCut(a.DataType()) {
		return false
	}
	for i, v := range times.Values() {
		if times.IsValid(i) && v%1000 != 0 {
			return true
		}
	}
	return false
}

// needed decides how a writing statement passes zoned nanosecond timestamps to DuckDB: without their zone (exact) if its plan
// allows that, else truncated, with an error if stored values would lose digits (checked).
func (a *Answer) needed(text string) nanoseconds {
	if !needsZone(a.conn.BoundPlan(a.text)) && !strings.HasSuffix(text, wire.CreatedMark) { // a new column would have no zone
		return exact
	}
	statement, err := a.conn.Prepare(a.text)
	if err != nil {
		return checked
	}
	defer statement.Close()
	columns, err := statement.Columns()
	if err != nil || haveTimes(columns, "timestamp[ns]") {
		return checked
	}
	return cutOff // the result has only values derived from the timestamps
}

// haveTimes reports whether any column contains the Arrow timestamp type typ, and so may carry stored values unchanged.
func haveTimes(columns []duck.Column, typ string) bool {
	return slices.ContainsFunc(columns, func(c duck.Column) bool {
		return strings.Contains(c.Type.String(), typ)
	})
}

// needsZone reports whether a plan uses nanosecond timestamps in a way that depends on the zone or loses digits. It also
// returns true for a plan in an unknown format.
func needsZone(plan string) bool {
	var root struct {
		Plans []any `json:"plans"`
	}
	if err := json.Unmarshal([]byte(plan), &root); err != nil || len(root.Plans) == 0 {
		return true
	}
	found := false
	eachNode(root.Plans, func(node map[string]any) {
		for _, e := range operands(node) {
			found = found || isZoned(e, node)
		}
	})
	return found
}

// isZoned reports whether the plan expression e, an operand of outer, is a cast or function that depends on the time zone or
// loses nanoseconds.
func isZoned(e, outer map[string]any) bool {
	if !takesNanoseconds(e) {
		return false
	}
	isText := strings.HasPrefix(resultOf(e), "map[id:VARCHAR")
	switch e["expression_class"] {
	case "BOUND_FUNCTION":
		return isText && e["name"] != "struct_extract" || e["name"] == "timezone"
	case "BOUND_CAST":
		isComputed := outer["expression_class"] == "BOUND_FUNCTION" || outer["expression_class"] == "BOUND_COMPARISON" || outer["expression_class"] == "BOUND_BETWEEN"
		return isText || strings.Contains(resultOf(e), "TIMESTAMP") && !isComputed
	}
	return false
}

// takesNanoseconds reports whether a plan expression has a nanosecond timestamp operand, perhaps under a cast.
func takesNanoseconds(e map[string]any) bool {
	return slices.ContainsFunc(operands(e), func(inner map[string]any) bool {
		return strings.Contains(resultOf(inner), "TIMESTAMP_NS") || inner["expression_class"] == "BOUND_CAST" && takesNanoseconds(inner)
	})
}

// resultOf returns a DuckDB plan expression's return type as text.
func resultOf(e map[string]any) string { return fmt.Sprint(e["return_type"]) }

// operands returns the expressions that belong directly to a node of a plan.
func operands(node map[string]any) (all []map[string]any) {
	for _, value := range node {
		list, isList := value.([]any)
		if !isList {
			list = []any{value}
		}
		for _, v := range list {
			if e, ok := v.(map[string]any); ok && e["expression_class"] != nil {
				all = append(all, e)
			}
		}
	}
	return all
}
