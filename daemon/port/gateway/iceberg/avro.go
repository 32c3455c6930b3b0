package iceberg

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/parquetfile"
	"github.com/zeebo/xxh3"
)

// avro is a buffer in the binary encoding of Apache Avro 1.12. No library is used, because they write random sync
// markers and unordered maps, so files would differ between nodes.
type avro []byte

func (a *avro) long(v int64) { *a = binary.AppendVarint(*a, v) }

func (a *avro) text(v string) {
	a.long(int64(len(v)))
	*a = append(*a, v...)
}

// present writes the union tag of an optional Avro value (null or present), and returns the argument.
func (a *avro) present(is bool) bool {
	branch := int64(0)
	if is {
		branch = 1
	}
	a.long(branch)
	return is
}

// nulls writes n optional Avro values that are null.
func (a *avro) nulls(n int) { *a = append(*a, make([]byte, n)...) }

func (a *avro) someLong(v int64) {
	a.present(true)
	a.long(v)
}

// items holds the encoded elements of an Avro array, and their count.
type items struct {
	avro
	n int64
}

// add begins a new entry in an Iceberg map keyed by field id.
func (m *items) add(field int32) *avro {
	m.n++
	m.long(int64(field))
	return &m.avro
}

// someArray writes an optional Avro array that is not null.
func (a *avro) someArray(m items) {
	a.present(true)
	if m.n > 0 {
		a.long(m.n)
		*a = append(*a, m.avro...)
	}
	a.long(0)
}

// value writes a partition value, given as by partitionField.key, in Avro encoding. t is its Iceberg type (see
// FileType).
func (a *avro) value(t arrow.DataType, key []byte) {
	switch t := t.(type) {
	case *arrow.BooleanType, *arrow.Float32Type, *arrow.Float64Type, arrow.ExtensionType:
		// a UUID is the only extension type
		*a = append(*a, key...)
	case *arrow.StringType, *arrow.BinaryType:
		a.text(string(key))
	case *arrow.Decimal128Type:
		*a = append(*a, twosComplement(key)[16-parquetfile.DecimalWidth(t.Precision):]...)
	default:
		a.long(intOf(key))
	}
}

// container returns an uncompressed Avro object container file with the records.
func container(schema object, header map[string]string, records items) []byte {
	header["avro.schema"] = jsonText(schema)
	header["avro.codec"] = "null"
	file := avro("Obj\x01")
	file.long(int64(len(header)))
	for _, key := range slices.Sorted(maps.Keys(header)) {
		file.text(key)
		file.text(header[key])
	}
	file.long(0)

	marker := xxh3.Hash128(file).Bytes()
	file = append(file, marker[:]...)
	if records.n > 0 {
		file.long(records.n)
		file.long(int64(len(records.avro)))
		return slices.Concat(file, records.avro, marker[:])
	}
	return file
}

func jsonText(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return string(text)
}

// The rest of this file builds Avro schemas with Iceberg field ids.

func record(name string, fields ...object) object {
	return object{"type": "record", "name": name, "fields": append([]object{}, fields...)}
}

func required(id int, name string, typ any) object {
	return object{"name": name, "type": typ, "field-id": id}
}

func optional(id int, name string, typ any) object {
	return object{"name": name, "type": []any{"null", typ}, "default": nil, "field-id": id}
}

func arrayOf(id int, typ any) object { return object{"type": "array", "items": typ, "element-id": id} }

// byField returns the Avro schema of an Iceberg map keyed by field id. The value's own field id is keyID+1.
func byField(keyID int, typ string) object {
	pair := record(
		fmt.Sprintf("k%d_v%d", keyID, keyID+1), required(keyID, "key", "int"), required(keyID+1, "value", typ),
	)
	return object{"type": "array", "logicalType": "map", "items": pair}
}

// avroType returns the Avro type for partition values of Iceberg type t (see FileType). id makes the type name unique.
func avroType(t arrow.DataType, id int) any {
	switch t := t.(type) {
	case *arrow.BinaryType:
		return "bytes"
	case arrow.ExtensionType:
		return object{"type": "fixed", "name": fmt.Sprintf("uuid_%d", id), "size": 16, "logicalType": "uuid"}
	case *arrow.Time64Type:
		return object{"type": "long", "logicalType": "time-micros"}
	case *arrow.Date32Type:
		return object{"type": "int", "logicalType": "date"}
	case *arrow.TimestampType:
		logical := "timestamp-micros"
		if t.Unit == arrow.Nanosecond {
			logical = "timestamp-nanos"
		}
		return object{"type": "long", "logicalType": logical, "adjust-to-utc": t.TimeZone != ""}
	case *arrow.Decimal128Type:
		return object{
			"type":        "fixed",
			"name":        fmt.Sprintf("decimal_%d", id),
			"size":        parquetfile.DecimalWidth(t.Precision),
			"logicalType": "decimal",
			"precision":   t.Precision,
			"scale":       t.Scale,
		}
	}
	return primitiveName(t)
}

// avroName escapes characters that are invalid in Avro names, as Iceberg's own library does.
func avroName(name string) string {
	var b strings.Builder
	for i, r := range name {
		switch {
		case r == '_', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', i > 0 && '0' <= r && r <= '9':
			b.WriteRune(r)
		case '0' <= r && r <= '9':
			fmt.Fprintf(&b, "_%c", r)
		default:
			fmt.Fprintf(&b, "_x%X", r)
		}
	}
	return b.String()
}
