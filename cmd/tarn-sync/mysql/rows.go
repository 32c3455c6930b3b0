package mysql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// field is a column as a TABLE_MAP event describes it.
type field struct {
	dataType
	width int // bytes of the value, or of its length
}

// fieldsOf returns the fields of a table map, or how they differ from a definition.
func fieldsOf(m *replication.TableMapEvent, r *relation, byCollation map[uint64]string) ([]field, error) {
	if len(m.ColumnName) != len(m.ColumnType) {
		return nil, errors.New("rows were logged without binlog_row_metadata = FULL")
	}
	if len(m.ColumnType) != len(r.Columns) {
		return nil, fmt.Errorf("the log has %d columns instead of %d", len(m.ColumnType), len(r.Columns))
	}
	fields := make([]field, len(r.Columns))
	for i, typ := range m.ColumnType {
		fields[i] = newField(typ, int(m.ColumnMeta[i]))
		if typ == protocol.MYSQL_TYPE_VECTOR { // it has a collation in the event, which the driver does not expect
			m.ColumnType[i] = protocol.MYSQL_TYPE_BLOB
		}
	}
	unsigned := m.UnsignedMap()
	collations := m.CollationMap()
	labelCollations := m.EnumSetCollationMap()
	enums := m.EnumStrValueMap()
	sets := m.SetStrValueMap()
	for i, a := range r.Columns {
		f := &fields[i]
		f.IsUnsigned = f.Kind == kindInteger && unsigned[i]
		f.Labels = append(enums[i], sets[i]...)
		if f.Kind != kindVector {
			f.Charset = byCollation[max(collations[i], labelCollations[i])]
		}
		if name := string(m.ColumnName[i]); name != a.Name || !f.describes(a.dataType) {
			return nil, fmt.Errorf("the log has the column %q %s instead of %q %s",
				name, f.dataType, a.Name, a.dataType)
		}
	}
	return fields, nil
}

func (f *field) describes(t dataType) bool {
	return f.Kind == t.Kind && f.IsUnsigned == t.IsUnsigned && f.Charset == t.Charset &&
		len(f.Labels) == len(t.Labels) &&
		(f.Scale == t.Scale || t.is(kindFloat, kindDouble)) && (f.Size == t.Size || !t.is(kindInteger, kindDecimal))
}

var (
	integerSizes = map[byte]int{
		protocol.MYSQL_TYPE_TINY:     1,
		protocol.MYSQL_TYPE_SHORT:    2,
		protocol.MYSQL_TYPE_INT24:    3,
		protocol.MYSQL_TYPE_LONG:     4,
		protocol.MYSQL_TYPE_LONGLONG: 8,
	}
	loggedKinds = map[byte]kind{
		protocol.MYSQL_TYPE_NEWDECIMAL: kindDecimal,
		protocol.MYSQL_TYPE_FLOAT:      kindFloat,
		protocol.MYSQL_TYPE_DOUBLE:     kindDouble,
		protocol.MYSQL_TYPE_BIT:        kindBit,
		protocol.MYSQL_TYPE_YEAR:       kindYear,
		protocol.MYSQL_TYPE_DATE:       kindDate,
		protocol.MYSQL_TYPE_TIME2:      kindTime,
		protocol.MYSQL_TYPE_DATETIME2:  kindDatetime,
		protocol.MYSQL_TYPE_TIMESTAMP2: kindTimestamp,
		protocol.MYSQL_TYPE_STRING:     kindChar,
		protocol.MYSQL_TYPE_VARCHAR:    kindVarchar,
		protocol.MYSQL_TYPE_BLOB:       kindText,
		protocol.MYSQL_TYPE_ENUM:       kindEnum,
		protocol.MYSQL_TYPE_SET:        kindSet,
		protocol.MYSQL_TYPE_JSON:       kindJSON,
		protocol.MYSQL_TYPE_GEOMETRY:   kindGeometry,
		protocol.MYSQL_TYPE_VECTOR:     kindVector,
	}
)

func newField(typ byte, meta int) field {
	if size := integerSizes[typ]; size > 0 {
		return field{dataType{Kind: kindInteger, Size: int64(size)}, size}
	}
	if typ == protocol.MYSQL_TYPE_STRING { // the first byte has the real type, and two inverted bits of the length
		typ = byte(meta>>8) | 0x30
		meta = meta&0xff | (meta>>4&0x300 ^ 0x300)
	}
	f := field{dataType{Kind: loggedKinds[typ]}, meta}
	switch f.Kind {
	case kindDecimal:
		f.Size = int64(meta >> 8)
		f.Scale = meta & 0xff
	case kindBit:
		f.width = meta>>8 + (meta&0xff+7)/8
	case kindTime, kindDatetime, kindTimestamp:
		f.Scale = meta
	case kindChar, kindVarchar:
		f.Size = int64(meta)
		f.width = 1 + min(meta>>8, 1)
	}
	return f
}

// rowDecoder turns row images into cells. The driver's decoder would lose digits of JSON, and allocate for each value.
type rowDecoder struct {
	*cursor
	charsets *charsets
	fields   []field
	cells    []byte // of all rows so far; not nil
}

func (d *rowDecoder) row(ctx context.Context) (_ cdc.Row, err error) {
	row := make(cdc.Row, len(d.fields))
	nulls := d.take(uint64(len(row)+7) / 8)
	for i := 0; i < len(row) && !d.isInvalid; i++ {
		if nulls[i/8]>>(i%8)&1 != 0 {
			continue
		}
		start := len(d.cells)
		d.cells, err = d.appendCell(ctx, d.cells, &d.fields[i])
		if err != nil {
			return nil, err
		}
		row[i] = d.cells[start:len(d.cells):len(d.cells)]
	}
	if d.isInvalid {
		return nil, errMalformed
	}
	return row, nil
}

func (d *rowDecoder) appendCell(ctx context.Context, to []byte, f *field) ([]byte, error) {
	switch f.Kind {
	case kindInteger:
		if f.IsUnsigned {
			return strconv.AppendUint(to, d.little(f.width), 10), nil
		}
		return strconv.AppendInt(to, d.signed(f.width), 10), nil
	case kindDecimal:
		return appendDecimal(to, d.cursor, int(f.Size), f.Scale), nil
	case kindFloat:
		return appendFloat(to, float64(math.Float32frombits(uint32(d.little(4)))), 32), nil
	case kindDouble:
		return appendFloat(to, math.Float64frombits(d.little(8)), 64), nil
	case kindBit:
		return strconv.AppendUint(to, d.big(f.width), 10), nil
	case kindYear:
		year := d.little(1)
		return strconv.AppendUint(to, year+1900*min(year, 1), 10), nil
	case kindDate:
		v := d.little(3)
		return appendDate(to, v>>9, v>>5&15, v&31), nil
	case kindTime, kindDatetime, kindTimestamp:
		return appendTemporal(to, d.cursor, f.Kind, f.Scale), nil
	case kindEnum, kindSet:
		return d.appendLabels(to, f, d.little(f.width)), nil
	}
	return d.appendString(ctx, to, f, d.take(d.little(f.width)))
}

func (d *rowDecoder) appendLabels(to []byte, f *field, v uint64) []byte {
	if f.Kind == kindEnum {
		if v > uint64(len(f.Labels)) {
			d.isInvalid = true
		} else if v > 0 { // 0 is the empty string of an invalid value
			to = append(to, f.Labels[v-1]...)
		}
		return to
	}
	start := len(to)
	for i, label := range f.Labels {
		if v>>i&1 == 0 {
			continue
		}
		if len(to) > start {
			to = append(to, ',')
		}
		to = append(to, label...)
	}
	return to
}

func (d *rowDecoder) appendString(ctx context.Context, to []byte, f *field, value []byte) ([]byte, error) {
	switch {
	case f.Kind == kindJSON:
		to, ok := appendJSON(to, value)
		d.isInvalid = d.isInvalid || !ok
		return to, nil
	case f.isBinary() && f.Kind == kindChar: // the log omits trailing zeros
		return appendHex(to, value, int(f.Size)), nil
	case f.isBinary():
		return appendHex(to, value, 0), nil
	}
	start := len(to)
	to, err := d.charsets.appendValue(ctx, to, value, f.Charset)
	if err == nil && f.Kind == kindChar {
		to = to[:start+len(bytes.TrimRight(to[start:], " "))]
	}
	return to, err
}
