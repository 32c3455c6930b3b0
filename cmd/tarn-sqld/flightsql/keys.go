package flightsql

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql/schema_ref"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// GetFlightInfoPrimaryKeys returns a ticket for a table's primary key.
func (s *service) GetFlightInfoPrimaryKeys(
	_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.info(schema_ref.PrimaryKeys, d, d.GetCmd()), nil
}

// DoGetPrimaryKeys lists the columns of a table's primary key. A table that does not exist has none.
func (s *service) DoGetPrimaryKeys(
	ctx context.Context, ref flightsql.TableRef,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	all, err := nodeOf(ctx).List(ctx)
	if err != nil {
		return nil, nil, err
	}

	var rows [][]any
	for _, t := range all.Tables {
		in, name := wire.SplitName(t.Name)
		if !inCatalog(ref.Catalog) || name != ref.Table ||
			(ref.DBSchema != nil && naming.JoinName(*ref.DBSchema, name) != t.Name) {
			continue
		}
		for i, column := range t.Options.PrimaryKey {
			rows = append(rows, []any{
				catalog, cmp.Or(in, wire.DefaultSchema), name, column, int32(i + 1), t.PrimaryKeyName(),
			})
		}
	}
	return s.list(schema_ref.PrimaryKeys, rows)
}

// Foreign keys may be NOT ENFORCED, and Flight SQL has no way to say so. These calls therefore return empty results.

// GetFlightInfoImportedKeys returns a ticket for an empty list of keys.
func (s *service) GetFlightInfoImportedKeys(
	_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.info(schema_ref.ImportedKeys, d, d.GetCmd()), nil
}

// DoGetImportedKeys returns no keys.
func (s *service) DoGetImportedKeys(
	context.Context, flightsql.TableRef,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.ImportedKeys, nil)
}

// GetFlightInfoExportedKeys returns a ticket for an empty list of keys.
func (s *service) GetFlightInfoExportedKeys(
	_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.info(schema_ref.ExportedKeys, d, d.GetCmd()), nil
}

// DoGetExportedKeys returns no keys.
func (s *service) DoGetExportedKeys(
	context.Context, flightsql.TableRef,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.ExportedKeys, nil)
}
