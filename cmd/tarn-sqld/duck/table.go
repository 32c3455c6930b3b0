package duck

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Table is a table that DuckDB scans through Go callbacks, which return Arrow batches.
type Table struct {
	Schema *arrow.Schema
	Rows   func() int64 // an estimate, by which DuckDB orders joins

	// Scan is called when DuckDB needs the first row of a scan, from any goroutine. Another goroutine ranges
	// over the batches. Their strings and decimals may have the types of format.DecodeUnexpanded.
	Scan func(Scan) iter.Seq2[arrow.RecordBatch, error]
}

// Scan is DuckDB's request for the rows of a table.
type Scan struct {
	Columns []int // indexes into Table.Schema; there is at least one

	// Filters are conditions that all needed rows satisfy. DuckDB checks them again, so a table may ignore any.
	Filters []*Expression

	// Unordered is closed once several threads read the scan. From then on, the order of its batches does not matter.
	Unordered <-chan struct{}
}

// source is a Table with its DuckDB column types.
type source struct {
	Table
	name    string
	number  int64 // in allSources
	conn    *Conn
	columns []column
	hasView bool // see Conn.defineViews
}

// allSources has each open *source of the process, by number. The numbers are random, so that a statement cannot guess
// the tables of another.
var allSources sync.Map

func (c *Conn) newSource(name string, t Table) (*source, error) {
	s := &source{Table: t, name: name, number: rand.Int64(), conn: c}
	for _, f := range t.Schema.Fields() {
		column, err := c.db.columnFor(f)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}
		s.columns = append(s.columns, column)
		c.hasDecimalColumn = c.hasDecimalColumn || hasDecimal(f.Type)
		c.hasNanoseconds = c.hasNanoseconds || hasNanoseconds(f.Type)
	}
	allSources.Store(s.number, s)
	return s, nil
}

// query returns a query for the source's rows.
func (s *source) query() *syntax.Query {
	scan := syntax.NewCall(scanName, syntax.NewInt(int(s.number)), syntax.NewInt(anyReference))
	return syntax.NewQuery(syntax.SelectAll(&syntax.TableFunction{Call: scan}))
}

func (s *source) close() {
	allSources.Delete(s.number)
	for _, c := range s.columns {
		if !c.shared {
			c.close()
		}
	}
	s.columns = nil
}

// column holds a column's Arrow and DuckDB types.
type column struct {
	schema    *arrow.Schema // of this column alone, because each column owns its memory in DuckDB
	converted duckdb.ArrowConvertedSchema
	logical   logicalType
	typeName  string // in SQL
	write     writer // nil: toChunk converts
	shared    bool   // columnTypes owns it
}

func (c column) close() {
	c.logical.destroy()
	duckdb.DestroyArrowConvertedSchema(&c.converted)
}

// columnTypes keeps the columns of the types that have a writer. These are few, and most columns have one of them.
type columnTypes struct {
	mu     sync.Mutex
	byName map[string]column
}

func (t *columnTypes) close() {
	for _, c := range t.byName {
		c.close()
	}
}

// columnFor returns the types of a field. The caller must close a column that is not shared.
func (d *DB) columnFor(f arrow.Field) (column, error) {
	extension, _ := f.Metadata.GetValue("ARROW:extension:name")
	name := f.Type.String() + extension
	d.types.mu.Lock()
	defer d.types.mu.Unlock()
	if c, found := d.types.byName[name]; found {
		return c, nil
	}

	c, err := d.newColumn(f)
	if err == nil && c.write != nil {
		c.shared = true
		d.types.byName[name] = c
	}
	return c, err
}

// newColumn determines a column's DuckDB type by converting a null.
func (d *DB) newColumn(f arrow.Field) (c column, err error) {
	stored := f.Type
	f.Nullable = true
	if isForeign(f.Type) {
		f.Type = schema.SQLType(f.Type, "")
	} else if n := schema.Dimensions(f.Type); n > 0 {
		f.Type = arrow.FixedSizeListOf(int32(n), arrow.PrimitiveTypes.Float32)
	}
	c.schema = arrow.NewSchema([]arrow.Field{f}, nil)
	converted, problem := duckdb.SchemaFromArrow(d.convert, c.schema)
	if err := takeError(problem); err != nil {
		return c, err
	}

	c.converted = converted
	b := array.NewBuilder(memory.DefaultAllocator, f.Type)
	defer b.Release()
	b.AppendNull()
	null := b.NewArray()
	defer null.Release()
	chunk, err := d.toChunk(c, null)
	if err != nil {
		duckdb.DestroyArrowConvertedSchema(&c.converted)
		return c, err
	}

	defer duckdb.DestroyDataChunk(&chunk)
	vector := duckdb.DataChunkGetVector(chunk, 0)
	logical := duckdb.VectorGetColumnType(vector)
	defer duckdb.DestroyLogicalType(&logical)
	c.logical = logicalTypeOf(vector)
	c.typeName = typeName(logical)
	c.write = writerFor(stored, logical)
	return c, nil
}

// toChunk converts an Arrow array to a single-column DuckDB data chunk, which shares the array's memory and releases it
// with its last reference.
func (d *DB) toChunk(c column, values arrow.Array) (duckdb.DataChunk, error) {
	if isForeign(values.DataType()) {
		known, err := convert.SQLValues(memory.DefaultAllocator, values, "")
		if err != nil {
			return duckdb.DataChunk{}, err
		}
		values = known
	}

	if list, isList := values.(*array.List); isList && c.schema.Field(0).Type.ID() == arrow.FIXED_SIZE_LIST {
		fixed, err := fixedSize(list, c.schema.Field(0).Type)
		if err != nil {
			return duckdb.DataChunk{}, err
		}
		values = fixed
	}

	values, err := aligned(values)
	if err != nil {
		return duckdb.DataChunk{}, err
	}
	defer values.Release()

	rows := array.NewRecordBatch(c.schema, []arrow.Array{values}, int64(values.Len()))
	defer rows.Release()
	chunk, problem := duckdb.DataChunkFromArrow(d.convert, rows, c.converted)
	return chunk, takeError(problem)
}

// fixedSize converts vectors to a fixed-size list of type t, which DuckDB imports as an ARRAY. A null row also has
// elements there.
func fixedSize(vectors *array.List, t arrow.DataType) (arrow.Array, error) {
	n := schema.Dimensions(t)
	b := array.NewFixedSizeListBuilder(memory.DefaultAllocator, int32(n), arrow.PrimitiveTypes.Float32)
	defer b.Release()
	elements := b.ValueBuilder().(*array.Float32Builder)
	elements.Reserve(n * vectors.Len())
	for row := range vectors.Len() {
		if vectors.IsNull(row) {
			b.AppendNull()
			continue
		}
		v := schema.VectorAt(vectors, row)
		if len(v) != n {
			return nil, schema.CheckVector(v, n)
		}
		from, _ := vectors.ValueOffsets(row)
		b.Append(true)
		elements.AppendValues(v, validElements(vectors.ListValues(), int(from), n))
	}
	return b.NewArray(), nil
}

// validElements returns the validity of n elements, or nil if the array has no nulls. Only a parameter can have null
// elements.
func validElements(a arrow.Array, from, n int) (valid []bool) {
	for i := 0; i < n && a.NullN() > 0; i++ {
		valid = append(valid, a.IsValid(from+i))
	}
	return valid
}

// isForeign reports whether DuckDB cannot import t. It converts the other types to schema.SQLType itself.
func isForeign(t arrow.DataType) bool {
	switch t := t.(type) {
	case *arrow.Decimal128Type:
		return t.Scale < 0
	case arrow.NestedType:
		return slices.ContainsFunc(t.Fields(), func(f arrow.Field) bool { return isForeign(f.Type) })
	}
	return t.ID() == arrow.FLOAT16
}

// takeError converts DuckDB's error data to a Go error or nil, and frees the data.
func takeError(data duckdb.ErrorData) error {
	defer duckdb.DestroyErrorData(&data)
	if !duckdb.ErrorDataHasError(data) {
		return nil
	}
	return parseError(duckdb.ErrorDataMessage(data))
}

// aligned returns values with offset 0 if they contain structs, because arrow-go and DuckDB would both apply a struct's
// offset. The caller must release the result.
func aligned(values arrow.Array) (arrow.Array, error) {
	if !hasStruct(values.DataType()) {
		values.Retain()
		return values, nil
	}
	return array.Concatenate([]arrow.Array{values}, memory.DefaultAllocator)
}

func hasStruct(t arrow.DataType) bool {
	nested, ok := t.(arrow.NestedType)
	if !ok {
		return false
	}
	if t.ID() == arrow.STRUCT || t.ID() == arrow.MAP {
		return true
	}
	for _, f := range nested.Fields() {
		if hasStruct(f.Type) {
			return true
		}
	}
	return false
}
