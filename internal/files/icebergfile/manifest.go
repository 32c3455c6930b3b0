package icebergfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// Limits of a manifest or manifest list. Engines aim at manifests of 8 MiB, with blocks of 64 KiB.
const (
	MaxManifestBytes = 32 << 20
	maxBlockBytes    = 32 << 20
	maxRecords       = 500_000
)

// record is a decoded Avro record or JSON object. A missing or mistyped field reads as zero.
type record map[string]any

func recordOf(v any) record {
	r, _ := v.(map[string]any)
	return r
}

func (r record) text(name string) string {
	text, _ := r[name].(string)
	return strings.Clone(text)
}

func (r record) number(name string) int64 { return numberOf(r[name]) }

func numberOf(v any) int64 {
	switch v := v.(type) {
	case int32:
		return int64(v)
	case float64:
		return int64(v)
	}
	n, _ := v.(int64)
	return n
}

// eachRecord decodes an Avro object container file.
func eachRecord(file []byte, visit func(record, *avro.SchemaNode) error) error {
	r, err := ocf.NewReader(bytes.NewReader(file), ocf.WithMaxBlockBytes(maxBlockBytes), ocf.WithMaxDecompressedBlockBytes(maxBlockBytes))
	if err != nil {
		return err
	}
	defer r.Close()
	root := r.Schema().Root()
	for range maxRecords {
		var v any
		err := r.Decode(&v)
		if errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err == nil {
			err = visit(recordOf(v), root)
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("it has more than %d entries", maxRecords)
}

// Manifest is an entry of a manifest list.
type Manifest struct {
	URL      string
	Bytes    int64
	spec     int64
	sequence int64
}

// ReadList decodes a manifest list.
func ReadList(file []byte) (all []Manifest, err error) {
	err = eachRecord(file, func(r record, _ *avro.SchemaNode) error {
		m := Manifest{r.text("manifest_path"), r.number("manifest_length"), r.number("partition_spec_id"), r.number("sequence_number")}
		if m.URL == "" {
			return errors.New("an entry has no manifest_path")
		}
		all = append(all, m)
		return nil
	})
	return all, err
}

// statusDeleted marks a manifest entry whose file is no longer in the table.
const statusDeleted = 2

// ReadManifest returns the live files of a manifest.
func ReadManifest(file []byte, m Manifest) (live []wire.IcebergFile, err error) {
	if int64(len(file)) != m.Bytes { // a file that ends after a block would look complete
		return nil, fmt.Errorf("it has %d bytes, but %d in its manifest list", len(file), m.Bytes)
	}
	err = eachRecord(file, func(entry record, root *avro.SchemaNode) error {
		r := recordOf(entry["data_file"])
		f := fileOf(r)
		f.Partition = partitionOf(m.spec, recordOf(r["partition"]), child(child(root, "data_file"), "partition"))
		f.Sequence = m.sequence
		if own := entry["sequence_number"]; own != nil {
			f.Sequence = numberOf(own)
		}
		if f.URL == "" || f.Content < wire.IcebergData || f.Content > wire.IcebergEqualityDeletes {
			return errors.New("an entry has no file_path, or an unknown content")
		}
		if entry.number("status") != statusDeleted {
			live = append(live, f)
		}
		return nil
	})
	return live, err
}

func fileOf(r record) wire.IcebergFile {
	f := wire.IcebergFile{
		URL: r.text("file_path"), Content: int(r.number("content")), Format: strings.ToUpper(r.text("file_format")), Rows: r.number("record_count"),
		Bytes: r.number("file_size_in_bytes"), DataFile: r.text("referenced_data_file"), Offset: r.number("content_offset"), Length: r.number("content_size_in_bytes"),
	}
	ids, _ := r["equality_ids"].([]any)
	for _, id := range ids {
		f.EqualityIDs = append(f.EqualityIDs, int32(numberOf(id)))
	}
	return f
}

func child(n *avro.SchemaNode, name string) *avro.SchemaNode {
	for i := range n.Fields {
		if n.Fields[i].Name == name {
			return &n.Fields[i].Type
		}
	}
	return &avro.SchemaNode{}
}

// partitionOf returns wire.IcebergFile.Partition. It omits the names of the fields, because they can change.
func partitionOf(spec int64, values record, of *avro.SchemaNode) string {
	if len(of.Fields) == 0 {
		return ""
	}
	key := fmt.Append(nil, spec)
	for _, f := range of.Fields {
		key = fmt.Appendf(key, " %t %q", values[f.Name] == nil, fmt.Sprint(values[f.Name]))
	}
	return string(key)
}
