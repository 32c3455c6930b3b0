package decode

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// event applies a change event in Debezium's envelope: {"op": "u", "before": …, "after": …}.
func (d *Decoder) event(index int32, r *Record, envelope datum) error {
	connector := string(envelope.Get("source").Get("connector").Text())
	for _, b := range []*builder{d.rows, d.deletes, d.sequences} {
		if b != nil {
			b.isExported = connector == "tarn"
		}
	}

	op := envelope.Get("op")
	switch name := string(op.Text()); {
	case !op.IsString():
		return errors.New(`field "op" is missing, so the value is not a Debezium event; ` +
			`flattened events have the format json or avro`)
	case name == "t":
		d.out.Truncates = append(d.out.Truncates, index)
		return nil
	case name != "c" && name != "r" && name != "u" && name != "d":
		return fmt.Errorf(`field "op": %.60q is not c, r, u, d or t`, name)
	case d.deletes == nil && (name == "u" || name == "d"):
		return fmt.Errorf(`field "op" is %q, but updates and deletes need a table with a primary key`, name)
	case name == "d":
		// without REPLICA IDENTITY FULL, PostgreSQL's connector fills the NOT NULL columns of the old row with zeros
		return d.delete(index, r, envelope.get("before"), connector == "postgresql")
	}

	after := envelope.get("after")
	if !after.IsObject() {
		return errors.New(`field "after" is not a row`)
	}
	return d.upsert(index, r, after)
}

// oldKeyHeader has the previous key in the create event of a key change.
const oldKeyHeader = "__debezium.oldkey"

// addOldKey records the previous key of the current row, which has unchanged cells, if its key has changed.
func (d *Decoder) addOldKey(r *Record) error {
	if d.oldKeys == nil {
		return errors.New("a field has Debezium's placeholder for an unchanged value, but the table has no primary key")
	}
	if r.Headers == nil {
		return nil
	}
	var old []byte
	for name, value := range r.Headers {
		if string(name) == oldKeyHeader {
			old = value
		}
	}
	if old == nil {
		return nil
	}

	err := d.matchKey(d.oldKeys, old)
	if err == nil {
		err = d.oldKeys.appendKey()
	}
	if err != nil {
		return fmt.Errorf("header %s: %w", oldKeyHeader, err)
	}
	d.out.OldKeyRows = append(d.out.OldKeyRows, int32(len(d.out.RowRecords)))
	return nil
}

// placeholder stands for a large value that PostgreSQL does not send, because the update has not changed it.
const placeholder = "__debezium_unavailable_value"

// placeholders has the JSON text of the placeholder for each type: strings, bytes, hstore, and arrays of these, of
// UUIDs and of integers. maxPlaceholder is the length of the longest.
var placeholders, maxPlaceholder = placeholderForms()

func placeholderForms() (forms map[string]bool, longest int) {
	id := md5.Sum([]byte(placeholder)) // a UUID of version 3 without a namespace
	id[6] = id[6]&0x0f | 0x30
	id[8] = id[8]&0x3f | 0x80
	hstore := fmt.Sprintf("{%q:%q}", placeholder, placeholder)
	codes := strings.ReplaceAll(fmt.Sprint([]byte(placeholder)), " ", ",")

	forms = map[string]bool{hstore: true, codes: true, fmt.Sprintf(`["%s"]`, schema.AppendUUID(nil, id[:])): true}
	for _, text := range []string{
		placeholder, hstore, hex.EncodeToString([]byte(placeholder)),
		base64.StdEncoding.EncodeToString([]byte(placeholder)),
	} {
		forms[strconv.Quote(text)] = true
		forms["["+strconv.Quote(text)+"]"] = true
	}
	for form := range forms {
		longest = max(longest, len(form))
	}
	return forms, longest
}

func isPlaceholder(n source.Node) bool {
	raw := n.Raw()
	return len(raw) > len(placeholder) && len(raw) <= maxPlaceholder && placeholders[string(raw)]
}
