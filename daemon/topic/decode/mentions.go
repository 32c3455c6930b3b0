package decode

import (
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
)

// Mentions returns each value that records have for the only column of Config.Table: in the key, in the value, or in the old and the new
// row of a change event. of has the record of each value. A key that is not an object counts only if the column is the primary key.
// undecoded lists the records whose value is not an object of the format.
func (d *Decoder) Mentions(records []Record) (values arrow.Array, of, undecoded []int32, _ error) {
	add := func(record int, matched error) {
		if matched != nil || !d.rows.cells[0].Exists() {
			return
		}
		isValid := d.rows.appendCells() == nil
		d.rows.EndRow(isValid)
		if isValid {
			of = append(of, int32(record))
		}
	}

	for i, r := range records {
		if r.Key != nil && (d.deletes != nil || bytes.HasPrefix(r.Key, []byte("{"))) {
			add(i, d.matchKey(d.rows, r.Key))
		}
		if r.Value == nil {
			continue
		}
		value, err := d.value.readValue(r.Value)
		if err != nil || !value.IsObject() {
			undecoded = append(undecoded, int32(i))
			continue
		}
		for _, row := range d.rowsIn(value) {
			_, err := d.rows.match(row)
			add(i, err)
		}
	}

	rows, err := d.rows.Finish()
	if rows != nil {
		values = rows.Column(0)
	}
	return values, of, undecoded, err
}

func (d *Decoder) rowsIn(value datum) []datum {
	if d.config.Format == Debezium {
		return []datum{value, value.get("before"), value.get("after")}
	}
	return []datum{value}
}
