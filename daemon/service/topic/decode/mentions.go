package decode

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
)

// Mentions returns each value that records have for the only column of Config.Table, under any of Config.FormerNames:
// in the key, in the value, or in the old and the new row of a change event. of has the record of each value. A key
// that is not an object counts only if the column is the primary key. A record may have any format, because the format
// of its topic may have changed.
//
// If the value of a record has no valid field for the column, unassigned is called with each part that may stand for
// it: the fields that are not among otherColumns, which are in lower case, or the key and the value of a record that
// cannot be decoded.
func (d *Decoder) Mentions(
	records []Record, otherColumns []string, unassigned func(record int, data []byte),
) (values arrow.Array, of []int32, _ error) {
	m := mentionCollector{Decoder: d, otherColumns: otherColumns, unassigned: unassigned}
	for i, r := range records {
		m.addKey(i, r)
		if r.Value != nil {
			m.addValue(i, r)
		}
	}

	rows, err := d.rows.Finish()
	if rows != nil {
		values = rows.Column(0)
	}
	return values, m.records, err
}

// JSONOf returns a key or a value of any format as JSON, which is valid until the decoder's next call.
func (d *Decoder) JSONOf(data []byte) ([]byte, error) {
	value, err := d.value.readAnyFormat(data)
	if err != nil {
		return nil, err
	}
	return value.Raw(), nil
}

// HasSchemaID reports whether a key or a value is in the Confluent wire format.
func HasSchemaID(data []byte) bool { return hasPrefix(data) }

func (r *reader) readAnyFormat(data []byte) (datum, error) {
	if hasPrefix(data) {
		return r.readPrefixed(data, false /* isValue */)
	}
	return r.readJSON(data)
}

// mentionCollector is one call of Decoder.Mentions.
type mentionCollector struct {
	*Decoder
	otherColumns []string
	unassigned   func(record int, data []byte)
	records      []int32 // of the collected values
}

func (m *mentionCollector) addKey(record int, r Record) {
	key, err := m.key.readKey(r.Key, m.rows.fields)
	switch {
	case err != nil:
		m.unassigned(record, r.Key)
	case key.IsObject():
		m.addFields(record, key)
	case key.Exists() && m.deletes != nil:
		m.add(record, key)
	}
}

func (m *mentionCollector) addValue(record int, r Record) {
	value, err := m.value.readAnyFormat(r.Value)
	if err != nil || !value.IsObject() {
		m.unassigned(record, r.Key)
		m.unassigned(record, r.Value)
		return
	}

	collected := len(m.records)
	m.addFields(record, value)
	var rows []datum
	for _, name := range []string{"before", "after"} {
		mayBeEvent := m.config.Format == Debezium || !slices.Contains(m.otherColumns, name)
		if row := value.get(name); mayBeEvent && row.IsObject() {
			m.addFields(record, row)
			rows = append(rows, row)
		}
	}
	if len(m.records) > collected {
		return
	}

	if rows == nil {
		rows = []datum{value}
	}
	for _, row := range rows {
		for name, member := range row.Members {
			if !slices.Contains(m.otherColumns, ident.Fold(string(name))) {
				m.unassigned(record, fmt.Appendf(nil, "%q:%s", name, member.Raw()))
			}
		}
	}
}

// addFields collects the column's fields in an object, which may have a field twice.
func (m *mentionCollector) addFields(record int, object datum) {
	for name, member := range object.Members {
		if _, is := m.config.FormerNames[ident.Fold(string(name))]; is {
			m.add(record, object.child(string(name), member))
		}
	}
}

func (m *mentionCollector) add(record int, value datum) {
	m.rows.cells[0] = cell{datum: value}
	isValid := m.rows.appendCells() == nil
	m.rows.EndRow(isValid)
	if isValid {
		m.records = append(m.records, int32(record))
	}
}
