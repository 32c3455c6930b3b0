package api

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql"
)

// settingResult returns the result of SET, RESET or SHOW TimeZone: one row with the zone. After a change, the schema's metadata
// tells the client to adopt the zone.
func settingResult(s *sql.Setting) arrow.RecordBatch {
	labels := map[string]string{}
	if s.Changes {
		labels[wire.TimeZoneKey] = s.TimeZone
	}
	fields := []arrow.Field{{Name: "TimeZone", Type: arrow.BinaryTypes.String, Nullable: true}}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, new(arrow.MetadataFrom(labels))))
	b.Field(0).(*array.StringBuilder).Append(s.TimeZone)
	return b.NewRecordBatch()
}

// sendSetting sends the result of SET, RESET or SHOW TimeZone.
func sendSetting(s *sql.Setting, stream flight.FlightService_DoGetServer) error {
	if err := sendVersion(stream, 0); err != nil {
		return err
	}
	result := settingResult(s)
	w := wire.NewBatchWriter(stream, result.Schema(), true)
	if err := w.Write(result, nil); err != nil {
		return err
	}
	return w.Close()
}
