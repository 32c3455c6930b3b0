package source

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/twmb/avro"
)

// avroReader reads Avro object container files. Each row is decoded like a record of a topic, to JSON with a declared
// type. Its columns then have the file's own types, and are converted like those of Parquet.
type avroReader struct {
	name      string
	blocks    *avroBlocks
	block     []byte // the rest of the current block
	blockRows int64  // the rows in block

	decoder *transcode.Avro
	text    transcode.Writer
	value   jsonValue
	maxText int // bytes of a row as JSON

	isRecord bool           // false: the values form a single column
	fields   []jsonAppender // for each field of the record; nil if it is skipped
	names    []string       // of fields
	batch    *batchBuilder
	conform  *batchConformer
	done     int64
	maxRows  int
	maxBytes int
}

// Limits of an Avro file. The size of a block does not limit its rows, because records and nulls need no bytes there.
const (
	maxAvroTypes  = 1 << 18 // in the expanded schema
	maxAvroText   = 256 << 20
	maxAvroValues = 1 << 23 // keys and elements of a row
)

func (s *Source) startAvro(opts Options) (err error) {
	r := &avroReader{
		name:     s.name,
		value:    jsonValue{memory: opts.Memory, maxNodes: maxAvroValues},
		maxText:  opts.Memory.limit(maxAvroText, perAvroTextByte),
		maxBytes: opts.Memory.batchBytes(),
	}
	r.blocks, err = openAvroBlocks(s.in.head, opts.Memory)
	if err != nil {
		return err
	}
	s.rows = r

	fields, err := s.compileAvro(r, opts)
	if err != nil {
		return err
	}
	if err := s.fitAvroDecimals(r, fields, opts); err != nil {
		return err
	}
	isSkipped := func(f arrow.Field) bool { return f.Name == "" }
	columns := slices.DeleteFunc(slices.Clone(fields), isSkipped)
	r.conform, err = s.conformTo(arrow.NewSchema(columns, nil), opts)
	if err != nil {
		return err
	}

	decoded := &schema.Schema{}
	for _, f := range columns {
		decoded.Fields = append(decoded.Fields, schema.Field{Name: f.Name, Type: StoredType(f.Type), Nullable: true})
	}
	r.batch = newBatchBuilder(decoded, opts)
	r.maxRows = r.batch.maxRows(opts)
	builders := r.batch.builders
	r.fields = make([]jsonAppender, len(fields))
	for i, f := range fields {
		r.names = append(r.names, f.Name)
		if !isSkipped(f) {
			r.fields[i] = newJSONAppender(builders[0], nil, f.Type)
			builders = builders[1:]
		}
	}
	return nil
}

// compileAvro sets the reader's decoder. It returns the fields of the file's record with their declared types, or a
// single field if its values are not records. A field that is skipped has no name.
func (s *Source) compileAvro(r *avroReader, opts Options) ([]arrow.Field, error) {
	parsed, err := parseFileSchema(r.blocks.Schema)
	if err != nil {
		return nil, fmt.Errorf("the Avro schema: %w", err)
	}
	root := parsed.Root()
	var settings transcode.AvroOptions
	if opts.FieldNames != nil {
		settings.IcebergName = fieldNames(opts.FieldNames).nameOf
	}
	r.decoder, err = transcode.CompileAvro(root, settings)
	if err != nil {
		return nil, fmt.Errorf("the Avro schema: %w", err)
	}

	declared := r.decoder.Declared
	isTooWide := len(root.Fields) > 0 && schema.IsJSON(declared)
	if limit := opts.Memory.limit(maxAvroTypes, perAvroNode); isTooWide || r.decoder.Nodes > limit {
		return nil, fault.Errorf(fault.Unsupported, "%s: the expanded Avro schema has more than %d fields or %d types",
			s.name, transcode.MaxLeaves, limit)
	}

	record, isStruct := declared.(*arrow.StructType)
	r.isRecord = isStruct && len(root.Fields) > 0
	switch {
	case !r.isRecord:
		return []arrow.Field{{Name: valueColumn, Type: declared}}, nil
	case opts.FieldNames != nil:
		return s.icebergColumns(root, record.Fields(), opts)
	}
	return record.Fields(), nil
}

// parseFileSchema parses the schema in a file's header. Like Java's reader, it accepts any names and defaults: writers
// have not always checked them, and they do not affect the encoding.
func parseFileSchema(text string) (*avro.Schema, error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var tree any
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}
	removeDefaults(tree)
	plain, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	return avro.Parse(string(plain), avro.WithLaxNames(nil))
}

func removeDefaults(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			removeDefaults(child)
		}
	case map[string]any:
		delete(node, "default")
		for _, child := range node {
			removeDefaults(child)
		}
	}
}

// icebergColumns names the fields of a file's record by Options.FieldNames.
func (s *Source) icebergColumns(root *avro.SchemaNode, fields []arrow.Field, opts Options) ([]arrow.Field, error) {
	for i, f := range root.Fields {
		id, err := s.columnID(f.Name, transcode.AvroFieldID(&f), opts)
		if err != nil {
			return nil, err
		}
		fields[i].Name = opts.FieldNames[id]
		if fields[i].Name != "" && containsLeaf(fields[i].Type, schema.IsJSON) {
			return nil, fault.Errorf(fault.Unsupported, "%s: column %q has no type of Iceberg: it has a union or "+
				"contains itself, or the expanded Avro schema has more than %d fields or %d levels",
				s.name, f.Name, transcode.MaxLeaves, transcode.MaxLevels)
		}
	}
	return fields, nil
}

func containsLeaf(t arrow.DataType, matches func(arrow.DataType) bool) bool {
	if !isNestedType(t) {
		return matches(t)
	}
	inField := func(f arrow.Field) bool { return containsLeaf(f.Type, matches) }
	return slices.ContainsFunc(t.(arrow.NestedType).Fields(), inField)
}

func (r *avroReader) close() error { return r.blocks.close() }

func (r *avroReader) next() (arrow.RecordBatch, error) {
	first := r.done + 1
	for size := 0; r.batch.rows < r.maxRows && size < r.maxBytes; size += len(r.text.Buf) {
		err := r.decodeRow()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("row %d: %w", r.done+1, err)
		}
		r.done++
		if err := r.appendRow(); err != nil {
			return nil, err
		}
	}

	if r.batch.rows == 0 {
		return nil, io.EOF
	}
	r.conform.mem.Renew()
	batch, err := r.batch.finish()
	if err != nil {
		return nil, err
	}
	return r.conform.conform(batch, first)
}

// decodeRow sets r.value to the next row, or returns io.EOF.
func (r *avroReader) decodeRow() (err error) {
	if r.blockRows == 0 {
		r.block, r.blockRows, err = r.blocks.next()
		if err != nil {
			return err
		}
	}

	r.text.Reset(r.maxText)
	r.block, err = r.decoder.Write(&r.text, r.block)
	r.blockRows--
	switch {
	case errors.Is(err, transcode.ErrTooLarge):
		return errExceeds("the decoded row", r.maxText)
	case err != nil:
		return err
	case r.blockRows == 0 && len(r.block) > 0:
		return fmt.Errorf("%d bytes follow the last row of an Avro block", len(r.block))
	}
	_, err = r.value.parse(r.text.Buf, true)
	return err
}

// cells yields the value of each field in r.value. The members of a record are in the order of its fields.
func (r *avroReader) cells(yield func(field int, value Node) bool) {
	row := Node{&r.value, 0}
	if !r.isRecord {
		yield(0, row)
		return
	}
	field := 0
	for _, member := range row.Members {
		if !yield(field, member) {
			return
		}
		field++
	}
}

// appendRow appends r.value to the current batch.
func (r *avroReader) appendRow() error {
	r.batch.rows++
	for field, value := range r.cells {
		if err := r.appendCell(field, value.i); err != nil {
			return err
		}
	}
	return nil
}

func (r *avroReader) appendCell(field int, node int32) error {
	if r.fields[field] == nil {
		return nil
	}
	if err := r.fields[field](&r.value, node); err != nil {
		return fault.Errorf(fault.BadInput, "%s: row %d, column %q: %w", r.name, r.done, r.names[field], err)
	}
	return nil
}
