package decode

import (
	"encoding/hex"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

const enableSchemas = "set key.converter.schemas.enable and value.converter.schemas.enable to true in the connector"

// schemaless converts the values of Debezium events without a schema. The column's type must then tell what a value
// means. If the meaning also depends on the connector's settings, the value is rejected.
type schemaless struct {
	columns []schemalessColumn
	w       writer
	doc     source.Document
}

type schemalessColumn struct {
	write    func(*writer, source.Node) error // nil: the value needs no change
	declared arrow.DataType
}

func newSchemaless(table *schema.Schema) *schemaless {
	s := &schemaless{}
	for _, f := range table.Fields {
		s.columns = append(s.columns, schemalessOf(f.Type))
	}
	return s
}

// convert returns the value for a column, which is valid until the next call.
func (s *schemaless) convert(column int, n source.Node) (datum, error) {
	c := s.columns[column]
	if c.write == nil || n.IsNull() {
		return datum{n, c.declared}, nil
	}
	s.w.Reset(textLimit(len(n.Raw()), 0))
	if err := c.write(&s.w, n); err != nil {
		return datum{}, err
	}
	n, err := s.doc.Parse(s.w.Buf)
	return datum{n, c.declared}, err
}

func schemalessOf(t arrow.DataType) schemalessColumn {
	switch id := t.ID(); {
	case schema.IsJSON(t):
		return schemalessColumn{declared: transcode.QuotedJSON}
	case id == arrow.LIST:
		return schemalessList(schemalessOf(t.(*arrow.ListType).Elem()))
	case id == arrow.DECIMAL128 || arrow.IsInteger(id) || arrow.IsFloating(id):
		return schemalessColumn{write: writeSchemalessNumber}
	case id == arrow.BINARY || id == arrow.FIXED_SIZE_BINARY:
		return schemalessColumn{write: writeSchemalessBytes}
	case id == arrow.DATE32:
		return schemalessColumn{write: writeSchemalessDate}
	case id == arrow.TIMESTAMP || id == arrow.TIME32 || id == arrow.TIME64 || id == arrow.DURATION ||
		schema.IsInterval(t):
		return schemalessColumn{write: writeSchemalessTime}
	case arrow.IsNested(id) && !hasOnlyStrings(t):
		return schemalessColumn{write: func(*writer, source.Node) error {
			return fmt.Errorf("the types of its members are unknown; %s", enableSchemas)
		}}
	}
	return schemalessColumn{}
}

func hasOnlyStrings(t arrow.DataType) bool {
	only := true
	schema.EachLeaf(t, func(leaf arrow.DataType, _ int) { only = only && leaf.ID() == arrow.STRING })
	return only
}

func schemalessList(elem schemalessColumn) (list schemalessColumn) {
	if elem.declared != nil {
		list.declared = arrow.ListOf(elem.declared)
	}
	if elem.write != nil {
		nullable := &connectType{writeValue: elem.write}
		list.write = func(w *writer, n source.Node) error { return writeArray(w, n, nullable.write) }
	}
	return list
}

// writeSchemalessNumber rejects strings that are valid base64, even 1234, because they may be decimals with an unknown
// scale.
func writeSchemalessNumber(w *writer, n source.Node) error {
	if n.IsObject() {
		return writeVariableDecimal(w, n)
	}
	if n.IsString() {
		if _, err := base64Of(n); err == nil {
			return fmt.Errorf("%.60q may be a decimal in base64, whose scale is unknown; %s", n.Text(), enableSchemas)
		}
	}
	return writeVerbatim(w, n)
}

func writeSchemalessBytes(w *writer, n source.Node) error {
	_, hexErr := hex.AppendDecode(nil, n.Text())
	if hexErr == nil && len(n.Text()) > 0 {
		return fmt.Errorf("%.60q may be base64 or hexadecimal; set binary.handling.mode=bytes, and %s",
			n.Text(), enableSchemas)
	}
	return writeBase64(w, n)
}

// writeSchemalessDate reads a number as days, which is Debezium's only unit for dates.
func writeSchemalessDate(w *writer, n source.Node) error {
	if !n.IsNumber() {
		return w.Text(transcode.WithoutZone(n.Text()))
	}
	days, err := integerOf(n)
	date, _ := transcode.SemanticOf("io.debezium.time.Date", "int32", true /* debezium */)
	date.WriteInteger(w, days)
	return err
}

func writeSchemalessTime(w *writer, n source.Node) error {
	if _, err := integerOf(n); err == nil || n.IsNumber() {
		return fmt.Errorf("the unit of %.60s is unknown; %s", n.Text(), enableSchemas)
	}
	return w.Text(transcode.IntervalText(n.Text()))
}
