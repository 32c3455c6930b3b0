package source

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Epoch times are limited to the years 1 to 9999, because a time outside them has another unit than the user thinks.
const (
	firstEpochSecond = -62_135_596_800
	lastEpochSecond  = 253_402_300_799
)

// isEpoch reports whether a text for a timestamp column is an epoch time. unit is Options.EpochUnit.
func isEpoch(text []byte, unit string) bool { return unit != "" && isNumeral(text) }

func isNumeral(text []byte) bool {
	_, ok := convert.ScanNumeral(stringView(text))
	return ok
}

const lacksEpochUnit = "a number needs an epoch unit"

// explainEpoch adds the remedy to the error, which may be nil, for a text in a timestamp column.
func explainEpoch(text []byte, err error) error {
	if err == nil || !isNumeral(text) {
		return err
	}
	return fmt.Errorf("%w: %s", err, lacksEpochUnit)
}

// epochAppender is a cellAppender for a number with a key of wire.EpochUnits.
type epochAppender func(number []byte, unit string) error

// newEpochAppender returns nil unless b is a timestamp column.
func newEpochAppender(b array.Builder) epochAppender {
	stamps, ok := b.(*array.TimestampBuilder)
	if !ok {
		return nil
	}

	t := b.Type().(*arrow.TimestampType)
	perSecond := int64(arrow.Second.Multiplier() / t.Unit.Multiplier())
	parsers := map[string]convert.Parser{}
	for name, unit := range wire.EpochUnits {
		// Successive units differ by three digits, so the unscaled value of this decimal counts the column's unit.
		count := &arrow.Decimal128Type{Precision: 38, Scale: 3 * int32(t.Unit-unit)}
		parsers[name] = numberRules(count).Parser(count)
	}
	return func(number []byte, unit string) error {
		v, err := parsers[unit](stringView(number))
		count := int64(v.Decimal().LowBits())
		seconds := count / perSecond
		fitsInt64 := decimal128.FromI64(count) == v.Decimal()
		isInRange := fitsInt64 && firstEpochSecond <= seconds && seconds <= lastEpochSecond
		if err == nil && !isInRange {
			err = convert.ErrRange
		}
		if err != nil {
			b.AppendNull()
			return fmt.Errorf("with the epoch unit %s, %w", unit, convert.Misfit(string(number), t, err))
		}
		stamps.Append(arrow.Timestamp(count))
		return nil
	}
}

// withEpochs extends the appender of a timestamp column to epoch times. It returns add for other columns.
func withEpochs(b array.Builder, add cellAppender, unit string) cellAppender {
	addEpoch := newEpochAppender(b)
	if addEpoch == nil {
		return add
	}
	return func(text []byte) error {
		if isEpoch(text, unit) {
			return addEpoch(text, unit)
		}
		return explainEpoch(text, add(text))
	}
}

// castEpochs converts numbers or strings to a timestamp type, like the cells of a text file.
func castEpochs(a arrow.Array, to arrow.DataType, unit string) (arrow.Array, error) {
	b := array.NewBuilder(mem, to)
	defer b.Release()
	add := withEpochs(b, convert.Load.Appender(b), unit)
	format := schema.TextOf(a)
	var text []byte
	for row := range a.Len() {
		if a.IsNull(row) {
			b.AppendNull()
			continue
		}
		text = format(text[:0], row)
		if err := add(text); err != nil {
			return nil, err
		}
	}
	return b.NewArray(), nil
}
