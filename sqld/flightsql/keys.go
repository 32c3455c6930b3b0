package flightsql

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql/schema_ref"
)

// Keys are not reported. BI tools request them anyway and fail on an error, so these calls return empty results.

// GetFlightInfoPrimaryKeys returns a ticket for an empty list of keys.
func (s *service) GetFlightInfoPrimaryKeys(_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return s.info(schema_ref.PrimaryKeys, d, d.GetCmd()), nil
}

// DoGetPrimaryKeys returns no keys.
func (s *service) DoGetPrimaryKeys(context.Context, flightsql.TableRef) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.PrimaryKeys, nil)
}

// GetFlightInfoImportedKeys returns a ticket for an empty list of keys.
func (s *service) GetFlightInfoImportedKeys(_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return s.info(schema_ref.ImportedKeys, d, d.GetCmd()), nil
}

// DoGetImportedKeys returns no keys.
func (s *service) DoGetImportedKeys(context.Context, flightsql.TableRef) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.ImportedKeys, nil)
}

// GetFlightInfoExportedKeys returns a ticket for an empty list of keys.
func (s *service) GetFlightInfoExportedKeys(_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return s.info(schema_ref.ExportedKeys, d, d.GetCmd()), nil
}

// DoGetExportedKeys returns no keys.
func (s *service) DoGetExportedKeys(context.Context, flightsql.TableRef) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return s.list(schema_ref.ExportedKeys, nil)
}
