package decode

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// writer writes the JSON form of one key or value.
type writer struct {
	buf   []byte
	limit int
	depth int
}

// maxDepth limits the nesting of records, arrays and maps.
const maxDepth = 100

var (
	errTooDeep  = fmt.Errorf("is nested deeper than %d levels", maxDepth)
	errTooLarge = errors.New("expands to too many values for its size")
)

// reset begins a new text. Its limit is proportional to the input, because Avro's null takes no bytes, and field names
// are not in the data.
func (w *writer) reset(dataBytes, schemaBytes int) {
	w.buf = w.buf[:0]
	w.depth = 0
	w.limit = 4<<10 + 4*schemaBytes + min(512*dataBytes, 4<<20+8*dataBytes)
}

// open begins an object or array.
func (w *writer) open(bracket byte) error {
	w.buf = append(w.buf, bracket)
	w.depth++
	if w.depth > maxDepth {
		return errTooDeep
	}
	return nil
}

// next begins a member or element. key is empty, or the result of keyText.
func (w *writer) next(key string) error {
	if last := w.buf[len(w.buf)-1]; last != '{' && last != '[' {
		w.buf = append(w.buf, ',')
	}
	w.raw(key)
	if len(w.buf) > w.limit {
		return errTooLarge
	}
	return nil
}

func (w *writer) close(bracket byte) {
	w.buf = append(w.buf, bracket)
	w.depth--
}

// keyText returns a member's key with its quotes and colon.
func keyText(name string) string { return string(schema.AppendJSONString(nil, name)) + ":" }

// inMember names the member in which err occurred. Deep members are left out, to keep the reason in the message.
func inMember(depth int, name string, err error) error {
	if depth > 4 {
		return err
	}
	return inField(name, err)
}

func (w *writer) raw(text string) { w.buf = append(w.buf, text...) }

func (w *writer) text(b []byte) error {
	return w.string(unsafe.String(unsafe.SliceData(b), len(b)))
}

func (w *writer) string(s string) error {
	if !utf8.ValidString(s) {
		return fmt.Errorf("%.60q is not valid UTF-8", s)
	}
	w.buf = schema.AppendJSONString(w.buf, s)
	return nil
}

func (w *writer) hex(b []byte) {
	w.buf = append(hex.AppendEncode(append(w.buf, '"'), b), '"')
}

func (w *writer) float(v float64, bits int) {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		w.raw(`"` + strings.TrimPrefix(strconv.FormatFloat(v, 'g', -1, bits), "+") + `"`)
		return
	}
	w.buf = strconv.AppendFloat(w.buf, v, 'g', -1, bits)
}

// integer writes an integer, or the date, time, timestamp or duration that it stands for. A time outside the day is
// written as a text that no column accepts, so that it rejects the record only if the field is used.
func (w *writer) integer(t arrow.DataType, v int64) {
	switch t.ID() {
	case arrow.DURATION:
		perSecond := int64(1e9 / t.(*arrow.DurationType).Unit.Multiplier())
		w.seconds(v/perSecond, v%perSecond*(1e9/perSecond))
	case arrow.TIME32, arrow.TIME64:
		unit := t.(arrow.TemporalWithUnit).TimeUnit()
		if v < 0 || v >= 86400*int64(1e9/unit.Multiplier()) {
			w.buf = fmt.Appendf(w.buf, `"%d %s after midnight"`, v, unit)
			return
		}
		fallthrough
	case arrow.DATE32, arrow.TIMESTAMP:
		w.buf = append(schema.AppendTemporal(append(w.buf, '"'), t, v), '"')
	default:
		w.buf = strconv.AppendInt(w.buf, v, 10)
	}
}

// seconds writes a duration, whose parts must not have opposite signs.
func (w *writer) seconds(whole, nanos int64) {
	sign := ""
	if whole < 0 || nanos < 0 {
		sign = "-"
	}
	w.buf = fmt.Appendf(w.buf, `"%s%d.%09d seconds"`, sign, uint64(max(whole, -whole)), max(nanos, -nanos))
}

// maxDecimalDigits limits a decimal's digits and scale, because formatting takes quadratic time.
const maxDecimalDigits = 1000

// decimal writes a decimal from its unscaled value in big-endian two's complement.
func (w *writer) decimal(unscaled []byte, scale int64) error {
	if len(unscaled) > maxDecimalDigits/2 || scale > maxDecimalDigits || scale < -maxDecimalDigits {
		return fmt.Errorf("a decimal has more than %d digits", maxDecimalDigits)
	}
	var v big.Int
	v.SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		v.Sub(new(big.Int).Lsh(big.NewInt(1), 8*uint(len(unscaled))), &v)
		w.raw("-")
	}

	digits := v.String()
	if scale > 0 {
		digits = strings.Repeat("0", max(0, int(scale)+1-len(digits))) + digits
		point := len(digits) - int(scale)
		digits = digits[:point] + "." + digits[point:]
	} else if v.Sign() != 0 {
		digits += strings.Repeat("0", int(-scale))
	}
	w.raw(digits)
	return nil
}
