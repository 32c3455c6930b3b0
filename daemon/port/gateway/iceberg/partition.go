package iceberg

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

const firstPartitionID = 1000

// partitionField is a partition expression that has an Iceberg equivalent.
type partitionField struct {
	schema.Transform
	id        int
	name      string // when the key was set
	transform string // as Iceberg spells it
	position  int    // of its value in the partition of a segment
}

// periods are the time partition transforms, from coarse to fine.
var periods = []schema.TransformKind{schema.Year, schema.Month, schema.Day, schema.Hour}

// newSpec returns the fields of a spec, without ids. It omits expressions that Iceberg cannot represent, and those
// implied by another, which Iceberg forbids.
func newSpec(s *schema.Schema, by []schema.Transform) (spec []partitionField) {
	for i, t := range by {
		period := slices.Index(periods, t.Kind)
		finer := func(other schema.Transform) bool {
			return other.FieldID == t.FieldID && other.Path == t.Path && period >= 0 &&
				slices.Index(periods, other.Kind) > period
		}
		same := func(other schema.Transform) bool {
			other.Alias = t.Alias
			return other == t
		}
		transform := icebergfile.TransformName(s, t)
		if transform != "" && !slices.ContainsFunc(by[:i], same) && !slices.ContainsFunc(by, finer) {
			spec = append(spec, partitionField{Transform: t, name: t.Name(s), transform: transform, position: i})
		}
	}
	return spec
}

func (p partitionField) source(s *Schema) field { return s.fieldAt(p.FieldID, p.Path.Names()) }

// resultType returns the Iceberg type (see FileType) of a partition field's values.
func (p partitionField) resultType(s *Schema) arrow.DataType {
	switch p.Kind {
	case schema.Year, schema.Month, schema.Hour, schema.Bucket:
		return arrow.PrimitiveTypes.Int32
	case schema.Day:
		return arrow.FixedWidthTypes.Date32
	}
	return p.source(s).typ
}

// key converts a partition value to a zone map key of the field's result type, or nil for null. A float becomes its
// Avro encoding instead, because a zone map key loses the sign of -0.
func (p partitionField) key(s *Schema, v schema.PartitionValue) ([]byte, error) {
	if v.Null {
		return nil, nil
	}
	t := p.resultType(s)
	var n *big.Int
	switch {
	case t.ID() == arrow.STRING:
		return append([]byte{}, v.Text...), nil
	case t.ID() == arrow.BINARY, schema.IsUUID(t):
		return hex.AppendDecode([]byte{}, []byte(strings.ReplaceAll(v.Text, "-", "")))
	case t.ID() == arrow.TIME64:
		return timeKey(v.Text)
	case arrow.IsFloating(t.ID()):
		f, err := strconv.ParseFloat(v.Text, 64)
		return floatBytes(t, f), err
	case t.ID() == arrow.BOOL && v.Text == "true":
		return []byte{1}, nil
	case t.ID() == arrow.BOOL:
		return []byte{0}, nil
	case slices.Contains(periods, p.Kind), t.ID() == arrow.DATE32, t.ID() == arrow.TIMESTAMP:
		n = p.count(t, v.Text)
	default:
		n, _ = new(big.Int).SetString(strings.Replace(v.Text, ".", "", 1), 10)
	}

	switch {
	case n == nil, n.BitLen() >= 128:
		return nil, fmt.Errorf("partition %s=%s is not a valid value of Iceberg's type %s",
			p.Name(s.Stored), v.Text, primitiveName(t))
	case t.ID() == arrow.DECIMAL128:
		return decimalKey(decimal128.FromBigInt(n)), nil
	}
	return index.IntKey(nil, nearest(n, schema.BitWidth(t))), nil
}

// timeKey converts a time of day to a zone map key in microseconds. The time may be any number of hours before or after
// midnight.
func timeKey(text string) ([]byte, error) {
	var hours, minutes int64
	var seconds float64
	_, err := fmt.Sscanf(strings.TrimPrefix(text, "-"), "%d:%d:%f", &hours, &minutes, &seconds)
	micros := (hours*60+minutes)*60e6 + int64(math.Round(seconds*1e6))
	if strings.HasPrefix(text, "-") {
		micros = -micros
	}
	return index.IntKey(nil, micros), err
}

// hasNoBounds reports whether manifest lists omit the bounds of a partition field, because none are valid for all
// engines: Java compares UUIDs as signed numbers, and -0 as less than 0.
func (p partitionField) hasNoBounds(s *Schema) bool {
	return schema.IsUUID(p.resultType(s)) || arrow.IsFloating(p.resultType(s).ID())
}

// nearest clamps a partition value to a signed integer of the given bit width, so that the hour of an "infinite"
// timestamp still sorts last.
func nearest(n *big.Int, bits int) int64 {
	most := int64(math.MaxInt64) >> (64 - bits)
	switch {
	case n.Cmp(big.NewInt(most)) > 0:
		return most
	case n.Cmp(big.NewInt(-most)) < 0:
		return -most - 1
	}
	return n.Int64()
}

// count returns the years, months, days, hours or timestamp units from 1970 to the time in text, or nil if text is not
// a time.
func (p partitionField) count(t arrow.DataType, text string) *big.Int {
	year, rest, ok := parseTime(text)
	if !ok {
		return nil
	}
	const secondsPerEra = 146097 * 24 * 60 * 60 // after 400 years the calendar repeats
	nanos := big.NewInt((year - int64(rest.Year())) / 400)
	nanos.Mul(nanos, big.NewInt(secondsPerEra)).Add(nanos, big.NewInt(rest.Unix()))
	nanos.Mul(nanos, big.NewInt(1e9)).Add(nanos, big.NewInt(int64(rest.Nanosecond())))

	unit := 24 * time.Hour
	switch {
	case p.Kind == schema.Year:
		return big.NewInt(year - 1970)
	case p.Kind == schema.Month:
		return big.NewInt((year-1970)*12 + int64(rest.Month()) - 1)
	case p.Kind == schema.Hour:
		unit = time.Hour
	case t.ID() == arrow.TIMESTAMP:
		unit = t.(*arrow.TimestampType).Unit.Multiplier()
	}
	return nanos.Div(nanos, big.NewInt(int64(unit)))
}

// parseTime reads a partition value such as -0044-03 or 2026-03-01T12:00:00.5Z. rest has the same date in a year near
// 2000, because time.Time does not hold all years.
func parseTime(text string) (year int64, rest time.Time, ok bool) {
	end := len(text)
	if i := strings.IndexByte(text[min(1, end):], '-'); i >= 0 {
		end = 1 + i
	}
	year, err := strconv.ParseInt(text[:end], 10, 64)
	if err != nil {
		return 0, rest, false
	}
	near := fmt.Sprint(2000+year%400) + text[end:]
	for _, layout := range []string{"2006-01-02", "2006-01-02-15", "2006-01", "2006", time.RFC3339, time.DateTime} {
		if rest, err := time.Parse(layout, near); err == nil {
			return year, rest, true
		}
	}
	return 0, rest, false
}
