package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// record is a table or an object in a page. Its JSON is part of the vault format.
type record struct {
	Table  *catalog.SavedTable  `json:"table,omitempty"`
	Root   []byte               `json:"root,omitempty"` // the encoded subtree with the table's entries
	Object *catalog.SavedObject `json:"object,omitempty"`
}

// recordPage refers to a page of records. Its JSON is part of the vault format.
type recordPage struct {
	vault.Page
	Content []byte `json:"content"` // the SHA-256 before encryption, by which the next backup recognizes the page
}

const (
	recordsPerPage  = 64 // on average
	recordPageBytes = 64 << 10
	maxRecordsBytes = 1 << 30 // of all records, which are in memory as they are in a catalog
)

// endsPage depends only on the name, so that a new record does not move the later records to other pages.
func (r record) endsPage() bool {
	if r.Table != nil {
		return xxh3.HashString(r.Table.Name)%recordsPerPage == 0
	}
	return xxh3.HashString(r.Object.Table+r.Object.Name)%recordsPerPage == 0
}

// recordTexts is the content of a page of records.
type recordTexts [][]byte

func (texts *recordTexts) code(c *manifest.Codec) {
	for i := range manifest.Slice(c, texts) {
		c.Bytes(&(*texts)[i])
	}
}

func (b *Backup) records() (all []record) {
	for _, t := range b.allTables() {
		all = append(all, record{Table: &t.SavedTable, Root: manifest.Encode(t.root.code)})
	}
	for i := range b.Objects {
		all = append(all, record{Object: &b.Objects[i]})
	}
	return all
}

// writeRecords returns the pages with some records. It writes those that are not among the existing pages.
func (w *pageWriter) writeRecords(records []record, existing []recordPage) (pages []recordPage, _ error) {
	var texts recordTexts
	size := 0
	for i, r := range records {
		text, err := json.Marshal(r)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
		size += len(text)
		if !r.endsPage() && size < recordPageBytes && i < len(records)-1 {
			continue
		}

		page, err := w.writeRecordPage(texts, existing)
		if err != nil {
			return nil, err
		}
		pages = append(pages, page)
		texts = nil
		size = 0
	}
	return pages, nil
}

func (w *pageWriter) writeRecordPage(texts recordTexts, existing []recordPage) (recordPage, error) {
	content := manifest.Encode(texts.code)
	sum := sha256.Sum256(content)
	for _, old := range existing {
		if bytes.Equal(old.Content, sum[:]) {
			return old, nil
		}
	}
	page, err := w.write(content, new(recordTexts).code)
	return recordPage{page, sum[:]}, err
}

// readRecords adds the tables and objects to a result of readManifest.
func (v Vault) readRecords(ctx context.Context, b *Backup) error {
	total := 0
	for _, page := range b.recordPages {
		var texts recordTexts
		memory, err := v.readPage(ctx, page.Page, texts.code)
		if err != nil {
			return err
		}
		total += memory
		if total > maxRecordsBytes {
			return fault.Errorf(fault.LimitExceeded, "the definitions in backup %s exceed the limit of %d bytes",
				b.Name, maxRecordsBytes)
		}
		for _, text := range texts {
			if err := b.addRecord(v, text); err != nil {
				return invalidRecord(err)
			}
		}
	}

	views, err := b.Objects.Views()
	if err != nil {
		return invalidRecord(err)
	}
	b.views = views
	if err := b.Objects.Check(); err != nil {
		return invalidRecord(err)
	}
	return nil
}

// decodeRecord refuses unknown fields. Types with a decoder of their own, such as columns, ignore them, so it also
// checks that encoding the result loses nothing.
func decodeRecord(text []byte) (r record, _ error) {
	if err := manifest.StrictJSON(text, &r); err != nil {
		return r, err
	}
	again, err := json.Marshal(r)
	if err != nil || bytes.Equal(text, again) {
		return r, err
	}
	var stored, decoded any
	if err := errors.Join(json.Unmarshal(text, &stored), json.Unmarshal(again, &decoded)); err != nil {
		return r, err
	}
	return r, checkNoLostField("", stored, decoded)
}

// checkNoLostField compares the generic JSON values of a field. An encoder may omit zero values.
func checkNoLostField(name string, stored, decoded any) error {
	switch stored := stored.(type) {
	case map[string]any:
		members, _ := decoded.(map[string]any)
		for name, member := range stored {
			if err := checkNoLostField(name, member, members[name]); err != nil {
				return err
			}
		}
	case []any:
		elements, _ := decoded.([]any)
		if len(elements) < len(stored) {
			return fmt.Errorf("unknown field %q", name)
		}
		for i, element := range stored {
			if err := checkNoLostField(name, element, elements[i]); err != nil {
				return err
			}
		}
	case string, float64, bool:
		if decoded == nil && !reflect.ValueOf(stored).IsZero() {
			return fmt.Errorf("unknown field %q", name)
		}
	}
	return nil
}

func invalidRecord(cause error) error {
	return fault.Errorf(fault.Corrupt, "a table or object is invalid: %w", cause)
}

func (b *Backup) addRecord(v Vault, text []byte) error {
	r, err := decodeRecord(text)
	if err != nil {
		return err
	}
	if (r.Table == nil) == (r.Object == nil) {
		return errors.New("a record must have either a table or an object")
	}
	if r.Object != nil {
		b.Objects = append(b.Objects, *r.Object)
		return nil
	}

	t := Table{SavedTable: *r.Table, vault: v}
	if err := manifest.Decode(r.Root, t.root.code); err != nil {
		return fmt.Errorf("the segments of table %q: %w", t.Name, err)
	}
	b.addTable(t)
	return nil
}

func (b *Backup) addTable(t Table) {
	if naming.IsRestoredAudit(t.Name) {
		b.Audit = append(b.Audit, t)
	} else {
		b.Tables = append(b.Tables, t)
	}
}
