package schema

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// ErrManyPartitions reports that rows span more partitions than one commit may contain. The limit bounds the memory for
// splitting rows by partition.
var ErrManyPartitions = errors.New("the rows have too many partitions")

const maxCodes = 1 << 17

// Numbering assigns consecutive numbers to the distinct partition values of one column, across arrays, in order of
// first appearance. It is not safe for concurrent use.
type Numbering struct {
	by     Transform
	values []PartitionValue

	null    uint32
	hasNull bool
	byKey   map[string]uint32 // by the bytes that identify the value

	// For the year, month, day and hour transforms:
	recent   recentSteps
	byStep   map[int64]uint32 // by day or hour
	byPeriod map[int64]uint32
}

// NewNumbering returns an empty dictionary that numbers the distinct values of one partition expression, such as
// day(ts).
func NewNumbering(by Transform) *Numbering {
	return &Numbering{by: by, byKey: map[string]uint32{}, byStep: map[int64]uint32{}, byPeriod: map[int64]uint32{}}
}

// Values returns the partition values, indexed by partition number. The next Codes call may append to the slice.
func (n *Numbering) Values() []PartitionValue { return n.values }

// Codes returns each row's partition number. a must have the type of the transform's column, or a narrower type. A
// string that is not valid UTF-8 is an error.
func (n *Numbering) Codes(a arrow.Array) ([]uint32, error) {
	source := n.by.Path.TypeIn(a.DataType())
	if source == nil {
		return nil, fmt.Errorf("type %s has no field %q", TypeText(a.DataType()), n.by.Path.Names())
	}
	if err := n.by.check(source); err != nil {
		return nil, err
	}
	a = n.by.Path.valuesIn(a)
	codes := make([]uint32, a.Len())
	switch n.by.Kind {
	case Year, Month, Day, Hour:
		return codes, n.periods(codes, a)
	}
	return codes, n.keys(codes, a)
}

func (n *Numbering) add(v PartitionValue) uint32 {
	n.values = append(n.values, v)
	return uint32(len(n.values) - 1)
}

func (n *Numbering) nullCode() uint32 {
	if !n.hasNull {
		n.hasNull = true
		n.null = n.add(PartitionValue{Null: true})
	}
	return n.null
}

// periods sets each row's partition number for a year, month, day or hour partition expression. It computes the
// partition once per distinct day or hour, because a batch usually has few.
func (n *Numbering) periods(codes []uint32, a arrow.Array) error {
	width := int64(secondsPerDay)
	if n.by.Kind == Hour {
		width = 60 * 60
	}
	at := instantOf(a)
	if lo, hi, ok := extremeStamps(a); ok && n.by.period(at(lo)) == n.by.period(at(hi)) {
		code := n.period(at(0))
		for i := range codes {
			codes[i] = code
		}
		return nil
	}

	if n.recent == nil {
		n.recent = newRecentSteps(len(codes))
	}
	last := int64(math.MinInt64) // no instant is in this step
	var code uint32

	for i := range codes {
		if a.IsNull(i) {
			codes[i] = n.nullCode()
			continue
		}
		instant := at(i)
		step := floorDiv(instant.sec, width)
		if step != last {
			last = step
			near := n.recent.at(step)
			if near.step != step || !near.known {
				code, known := n.byStep[step]
				if !known {
					code = n.period(instant)
					n.byStep[step] = code
				}
				if len(n.values) > maxCodes {
					return ErrManyPartitions
				}
				*near = recentStep{step, code, true}
			}
			code = near.code
		}
		codes[i] = code
	}
	return nil
}

// extremeStamps returns the rows with the earliest and the latest timestamp. ok is false if a has another type, no row,
// or a null.
func extremeStamps(a arrow.Array) (lo, hi int, ok bool) {
	stamps, ok := a.(*array.Timestamp)
	if !ok || a.Len() == 0 || a.NullN() > 0 {
		return 0, 0, false
	}
	values := stamps.TimestampValues()
	return slices.Index(values, slices.Min(values)), slices.Index(values, slices.Max(values)), true
}

// recentSteps is a direct-mapped cache from a day or hour to its partition number. It avoids map lookups, which
// dominate for unsorted rows. Its length is a power of two.
type recentSteps []recentStep

type recentStep struct {
	step  int64
	code  uint32
	known bool
}

func newRecentSteps(rows int) recentSteps {
	return make(recentSteps, 1<<min(12, bits.Len(uint(rows)/4)))
}

// at returns the cache slot for a day or hour. The slot may hold another day or hour.
func (r recentSteps) at(step int64) *recentStep { return &r[uint64(step)&uint64(len(r)-1)] }

// period returns the partition number of the year, month, day or hour that contains at.
func (n *Numbering) period(at instant) uint32 {
	period := n.by.period(at)
	code, known := n.byPeriod[period]
	if !known {
		code = n.add(PartitionValue{Text: at.text(periodLayout[n.by.Kind])})
		n.byPeriod[period] = code
	}
	return code
}

// keys sets each row's partition number for an identity, bucket or truncate partition expression.
func (n *Numbering) keys(codes []uint32, a arrow.Array) error {
	appendKey, text := n.by.keyed(a)
	var key, last []byte
	var code uint32
	any := false

	for i := range codes {
		if a.IsNull(i) {
			codes[i] = n.nullCode()
			continue
		}
		key = appendKey(key[:0], i)
		if !any || !bytes.Equal(key, last) { // rows often come in runs
			var known bool
			code, known = n.byKey[string(key)]
			if !known {
				s := text(key, i)
				if !utf8.ValidString(s) {
					return fmt.Errorf("row %d: partition value %.40q is not valid UTF-8", i, s)
				}
				code = n.add(PartitionValue{Text: s})
				n.byKey[string(key)] = code
				if len(n.values) > maxCodes {
					return ErrManyPartitions
				}
			}
			any = true
			key, last = last, key
		}
		codes[i] = code
	}
	return nil
}
