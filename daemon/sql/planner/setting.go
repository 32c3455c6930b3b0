package planner

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// settingKeys maps settings to their keys in the schema metadata.
var settingKeys = map[string]string{sql.TimeZone: transport.TimeZoneKey, sql.ResultCache: transport.ResultCacheKey}

// settingResult returns the result of SET, RESET or SHOW: one row with the setting's value. After a change, the
// schema's metadata tells the client to adopt the value.
func settingResult(s *sql.Setting) arrow.RecordBatch {
	labels := map[string]string{}
	if s.Changes {
		labels[settingKeys[s.Name]] = s.Value
	}
	fields := []arrow.Field{{Name: s.Name, Type: arrow.BinaryTypes.String, Nullable: true}}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, new(arrow.MetadataFrom(labels))))
	b.Field(0).(*array.StringBuilder).Append(s.Value)
	return b.NewRecordBatch()
}

// pingResult returns the result of SELECT 1 and the like.
func pingResult(p *sql.Ping) arrow.RecordBatch {
	if n, ok := p.Value.(int32); ok {
		b := array.NewInt32Builder(memory.DefaultAllocator)
		b.Append(n)
		return resultOf(resultColumn{p.Column, b.NewArray()})
	}
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.Append(p.Value.(string))
	return resultOf(resultColumn{p.Column, b.NewArray()})
}
