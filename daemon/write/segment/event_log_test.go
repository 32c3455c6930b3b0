package segment

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

func TestOnlyEventLogsPostponeCompression(t *testing.T) {
	batch := array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, 0)
	for _, c := range []struct {
		format string
		key    []string
		want   string
	}{{wire.TopicRaw, nil, "fast"}, {"json", nil, "fast"}, {"json", []string{"id"}, ""}, {"", nil, ""}} {
		table := &catalog.Snapshot{Options: wire.TableOptions{
			Topic:      wire.TopicOptions{Format: c.format},
			PrimaryKey: c.key,
		}}
		table.Kind = tablekind.Requested("t", table.Options)
		if got := AsFresh(table, batch).Options.Profile; got != c.want {
			t.Errorf("format %q with the key %q has the profile %q, want %q", c.format, c.key, got, c.want)
		}
	}
}
