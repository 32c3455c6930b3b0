package transcode

import (
	"bytes"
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
	"github.com/tarnlake/tarn/internal/schema"
)

// Writer writes the JSON form of one value. Call Reset first. After an error the text is incomplete.
type Writer struct {
	Buf   []byte // the text so far
	Depth int    // the open objects and arrays
	limit int
}

// MaxDepth limits the nesting of records, arrays and maps.
const MaxDepth = 100

var (
	errTooDeep = fmt.Errorf("is nested deeper than %d levels", MaxDepth)

	// ErrTooLarge is the error for a text that exceeds the limit of its Writer.
	ErrTooLarge = errors.New("expands to too many values for its size")
)

// Reset begins a new text, with a limit in bytes. The size of the input is no limit, because Avro's null takes no
// bytes, and field names are not in the data.
func (w *Writer) Reset(limit int) {
	w.Buf = w.Buf[:0]
	w.Depth = 0
	w.limit = limit
}

// Open begins an object or array.
func (w *Writer) Open(bracket byte) error {
	w.Buf = append(w.Buf, bracket)
	w.Depth++
	if w.Depth > MaxDepth {
		return errTooDeep
	}
	return nil
}

// Next begins a member or element. key is empty, or the result of KeyText.
func (w *Writer) Next(key string) error {
	if last := w.Buf[len(w.Buf)-1]; last != '{' && last != '[' {
		w.Buf = append(w.Buf, ',')
	}
	w.Raw(key)
	if len(w.Buf) > w.limit {
		return ErrTooLarge
	}
	return nil
}

// Close ends an object or array.
func (w *Writer) Close(bracket byte) {
	w.Buf = append(w.Buf, bracket)
	w.Depth--
}

// KeyText returns a member's key with its quotes and colon.
func KeyText(name string) string { return string(schema.AppendJSONString(nil, name)) + ":" }

// InMember names the member in which err occurred. Deep members are left out, to keep the reason in the message.
func InMember(depth int, name string, err error) error {
	if depth > 4 {
		return err
	}
	return inField(name, err)
}

func inField(name string, err error) error { return fmt.Errorf("field %.60q: %w", name, err) }

// Raw writes a text that is JSON already.
func (w *Writer) Raw(text string) { w.Buf = append(w.Buf, text...) }

// Text is Quote for bytes.
func (w *Writer) Text(b []byte) error {
	return w.Quote(unsafe.String(unsafe.SliceData(b), len(b)))
}

// Quote writes a string, which must be valid UTF-8.
func (w *Writer) Quote(s string) error {
	if !utf8.ValidString(s) {
		return fmt.Errorf("%.60q is not valid UTF-8", s)
	}
	w.Buf = schema.AppendJSONString(w.Buf, s)
	return nil
}

// Hex writes a binary value.
func (w *Writer) Hex(b []byte) {
	w.Buf = append(hex.AppendEncode(append(w.Buf, '"'), b), '"')
}

// Float writes a float of 32 or 64 bits. NaN and the infinities are strings.
func (w *Writer) Float(v float64, bits int) {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		w.Raw(`"` + strings.TrimPrefix(strconv.FormatFloat(v, 'g', -1, bits), "+") + `"`)
		return
	}
	w.Buf = strconv.AppendFloat(w.Buf, v, 'g', -1, bits)
}

// Integer writes an integer, or the date, time, timestamp or duration that it stands for. A time outside the day is
// written as a text that no column accepts, so that it rejects the record only if the field is used.
func (w *Writer) Integer(t arrow.DataType, v int64) {
	switch t.ID() {
	case arrow.DURATION:
		perSecond := int64(1e9 / t.(*arrow.DurationType).Unit.Multiplier())
		w.Seconds(v/perSecond, v%perSecond*(1e9/perSecond))
	case arrow.TIME32, arrow.TIME64:
		unit := t.(arrow.TemporalWithUnit).TimeUnit()
		if v < 0 || v > 86400*int64(1e9/unit.Multiplier()) { // 24:00:00 is a time
			w.Buf = fmt.Appendf(w.Buf, `"%d %s after midnight"`, v, unit)
			return
		}
		fallthrough
	case arrow.DATE32, arrow.TIMESTAMP:
		start := len(w.Buf)
		w.Buf = append(schema.AppendTemporal(append(w.Buf, '"'), t, v), '"')
		if at := bytes.IndexByte(w.Buf[start:], ' '); at >= 0 && t.ID() == arrow.TIMESTAMP {
			w.Buf[start+at] = 'T' // RFC 3339, like the stored values of a column that has become JSON
		}
	default:
		w.Buf = strconv.AppendInt(w.Buf, v, 10)
	}
}

// Seconds writes a duration, whose parts must not have opposite signs.
func (w *Writer) Seconds(whole, nanos int64) {
	sign := ""
	if whole < 0 || nanos < 0 {
		sign = "-"
	}
	w.Buf = fmt.Appendf(w.Buf, `"%s%d.%09d seconds"`, sign, uint64(max(whole, -whole)), max(nanos, -nanos))
}

// maxDecimalDigits limits a decimal's digits and scale, because formatting takes quadratic time.
const maxDecimalDigits = 1000

// Decimal writes a decimal from its unscaled value in big-endian two's complement.
func (w *Writer) Decimal(unscaled []byte, scale int64) error {
	if len(unscaled) > maxDecimalDigits/2 || scale > maxDecimalDigits || scale < -maxDecimalDigits {
		return fmt.Errorf("a decimal has more than %d digits", maxDecimalDigits)
	}
	var v big.Int
	v.SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		v.Sub(new(big.Int).Lsh(big.NewInt(1), 8*uint(len(unscaled))), &v)
		w.Raw("-")
	}

	digits := v.String()
	if scale > 0 {
		digits = strings.Repeat("0", max(0, int(scale)+1-len(digits))) + digits
		point := len(digits) - int(scale)
		digits = digits[:point] + "." + digits[point:]
	} else if v.Sign() != 0 {
		digits += strings.Repeat("0", int(-scale))
	}
	w.Raw(digits)
	return nil
}
