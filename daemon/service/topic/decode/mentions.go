package decode

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// Mentions returns each value that records have for the only column of Config.Table, under any of Config.FormerNames:
// in the key, in the value, or in the old and the new row of a change event. of has the record of each value. A key
// that is not an object counts only if the column is the primary key. undecoded lists the records whose value is not an
// object of the format.
func (d *Decoder) Mentions(records []Record) (values arrow.Array, of, undecoded []int32, _ error) {
	add := func(record int, value datum) {
		d.rows.cells[0] = cell{datum: value}
		isValid := d.rows.appendCells() == nil
		d.rows.EndRow(isValid)
		if isValid {
			of = append(of, int32(record))
		}
	}
	addMembers := func(record int, object datum) { // a field may appear twice
		for name, member := range object.Members {
			if _, is := d.config.FormerNames[strings.ToLower(string(name))]; is {
				add(record, object.child(string(name), member))
			}
		}
	}

	for i, r := range records {
		if key, err := d.key.readKey(r.Key, d.rows.fields); err == nil && key.IsObject() {
			addMembers(i, key)
		} else if err == nil && key.Exists() && d.deletes != nil {
			add(i, key)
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
			addMembers(i, row)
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
