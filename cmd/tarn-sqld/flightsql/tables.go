package flightsql

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql/schema_ref"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Clients list tables by catalog, schema and type. There is one catalog.
const (
	catalog   = "lake"
	baseTable = "TABLE"
	view      = "VIEW"
)

// GetFlightInfoCatalogs returns a ticket for the catalog list. As for all metadata calls, the ticket is the request
// itself.
func (s *service) GetFlightInfoCatalogs(_ context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return s.info(schema_ref.Catalogs, d, d.GetCmd()), nil
}

// DoGetCatalogs lists the only catalog.
func (s *service) DoGetCatalogs(context.Context) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.Catalogs, [][]any{{catalog}})
}

// GetFlightInfoTableTypes returns a ticket for the types of tables.
func (s *service) GetFlightInfoTableTypes(_ context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return s.info(schema_ref.TableTypes, d, d.GetCmd()), nil
}

// DoGetTableTypes lists the types of tables.
func (s *service) DoGetTableTypes(context.Context) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.TableTypes, [][]any{{baseTable}, {view}})
}

// GetFlightInfoSchemas returns a ticket for the schemas.
func (s *service) GetFlightInfoSchemas(
	_ context.Context, _ flightsql.GetDBSchemas, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.info(schema_ref.DBSchemas, d, d.GetCmd()), nil
}

// DoGetDBSchemas lists the schemas whose names match a pattern.
func (s *service) DoGetDBSchemas(
	ctx context.Context, req flightsql.GetDBSchemas,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	all, err := nodeOf(ctx).List(ctx)
	if err != nil {
		return nil, nil, err
	}

	var rows [][]any
	for _, name := range append([]string{wire.DefaultSchema}, all.Schemas...) {
		if inCatalog(req.GetCatalog()) && matches(req.GetDBSchemaFilterPattern(), name) {
			rows = append(rows, []any{catalog, name})
		}
	}
	return s.list(schema_ref.DBSchemas, rows)
}

// GetFlightInfoTables returns a ticket for the tables.
func (s *service) GetFlightInfoTables(
	_ context.Context, req flightsql.GetTables, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.info(tablesSchema(req), d, d.GetCmd()), nil
}

func tablesSchema(req flightsql.GetTables) *arrow.Schema {
	if req.GetIncludeSchema() {
		return schema_ref.TablesWithIncludedSchema
	}
	return schema_ref.Tables
}

// DoGetTables lists tables and views, with their columns if the client asks for them.
func (s *service) DoGetTables(
	ctx context.Context, req flightsql.GetTables,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	node := nodeOf(ctx)
	all, err := node.List(ctx)
	if err != nil {
		return nil, nil, err
	}

	var rows [][]any
	for i, t := range slices.Concat(all.Tables, all.Views) {
		kind := baseTable
		if i >= len(all.Tables) {
			kind = view
		}
		in, name := wire.SplitName(t.Name)
		in = cmp.Or(in, wire.DefaultSchema)
		if !inCatalog(req.GetCatalog()) || !matches(req.GetDBSchemaFilterPattern(), in) ||
			!matches(req.GetTableNameFilterPattern(), name) ||
			(len(req.GetTableTypes()) > 0 && !slices.Contains(req.GetTableTypes(), kind)) {
			continue
		}
		row := []any{catalog, in, name, kind}
		if req.GetIncludeSchema() {
			row = append(row, s.columnsOf(ctx, node, t, kind))
		}
		rows = append(rows, row)
	}
	return s.list(tablesSchema(req), rows)
}

// columnsOf returns the Arrow schema of a table or view. A view that refers to a missing table has no columns.
func (s *service) columnsOf(ctx context.Context, node *rpc.Client, t wire.TableInfo, kind string) []byte {
	found := t.Schema.Schema().Arrow()
	if kind == view {
		query := syntax.SelectAll(syntax.NewTable(t.Name))
		var err error
		found, err = node.Schema(ctx, wire.Statement{SQL: syntax.Format(query)})
		if err != nil {
			found = arrow.NewSchema(nil, nil)
		}
	}
	return flight.SerializeSchema(withTypeNames(found), s.Alloc)
}

// withTypeNames adds each column's SQL type to its metadata, from which drivers report it.
func withTypeNames(columns *arrow.Schema) *arrow.Schema {
	fields := columns.Fields()
	for i, f := range fields {
		if t, err := schema.ResultType(f.Type); err == nil {
			metadata := f.Metadata.ToMap()
			metadata[flightsql.TypeNameKey] = schema.TypeText(t)
			fields[i].Metadata = arrow.MetadataFrom(metadata)
		}
	}
	return arrow.NewSchema(fields, nil)
}

func inCatalog(asked *string) bool { return asked == nil || *asked == "" || *asked == catalog }

var wildcards = regexp.MustCompile("%+")

// matches reports whether a name matches a pattern of LIKE; nil matches all.
func matches(pattern *string, name string) bool {
	if pattern == nil {
		return true
	}
	if len(*pattern)-strings.Count(*pattern, "%") > len(name) { // a long pattern would need much memory
		return false
	}
	text := strings.NewReplacer("%", ".*", "_", ".").Replace(regexp.QuoteMeta(
		wildcards.ReplaceAllString(*pattern, "%"),
	))
	return regexp.MustCompile("(?s)^" + text + "$").MatchString(name)
}

// list returns a single-batch Flight SQL result with the given rows, whose values are strings, byte slices or integers.
func (s *service) list(columns *arrow.Schema, rows [][]any) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	b := array.NewRecordBuilder(s.Alloc, columns)
	defer b.Release()
	for _, row := range rows {
		for i, v := range row {
			switch v := v.(type) {
			case string:
				b.Field(i).(*array.StringBuilder).Append(v)
			case []byte:
				b.Field(i).(*array.BinaryBuilder).Append(v)
			case int32:
				b.Field(i).(*array.Int32Builder).Append(v)
			case int64:
				b.Field(i).(*array.Int64Builder).Append(v)
			}
		}
	}
	chunks := make(chan flight.StreamChunk, 1)
	chunks <- flight.StreamChunk{Data: b.NewRecordBatch()}
	close(chunks)
	return columns, chunks, nil
}
