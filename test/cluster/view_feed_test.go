package cluster

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// keyedSink applies the feed of a view as a Kafka sink does: it upserts and deletes by the JSON of the key.
type keyedSink struct {
	key      []string
	position string
	rows     map[string]string
}

func (s *keyedSink) apply(changes arrow.RecordBatch) {
	var keyColumns []arrow.Array
	for _, name := range s.key {
		keyColumns = append(keyColumns, changes.Column(changes.Schema().FieldIndices(name)[0]))
	}
	appendKey := schema.JSONOf(kit.Must(array.NewStructArray(keyColumns, s.key)))
	for i := range int(changes.NumRows()) {
		key := string(appendKey(nil, i))
		switch changes.Column(0).(*array.String).Value(i) {
		case wire.ChangePreimage:
		case wire.ChangeDelete:
			delete(s.rows, key)
		default:
			s.rows[key] = roundedRow(changes.Columns()[len(naming.FeedFields()):], i)
		}
	}
}

// startSinks gives each view that has a key a sink with its snapshot.
func (m *viewModel) startSinks() {
	m.sinks = map[string]*keyedSink{}
	for _, v := range modelViews {
		var info wire.TableInfo
		m.retry("the key of "+v.name, func() (err error) {
			info, err = m.lake.Table(m.t.Context(), v.name, expr.At{})
			return err
		})
		if key := info.Options.RowKey(); key != nil {
			m.sinks[v.name] = &keyedSink{key: key, rows: map[string]string{}}
			m.follow(v.name)
		}
	}
	if len(m.sinks) == 0 {
		m.t.Fatal("no view has a key")
	}
}

// follow applies the changes of a view to its sink, until its feed has reached the view's present version. A page that
// is repeated after a failure has the same effect.
func (m *viewModel) follow(view string) {
	s := m.sinks[view]
	for version, reached := m.version(view), int64(0); reached < version; {
		m.retry("the feed of "+view, func() error {
			for batch, err := range m.lake.Changes(m.t.Context(), view, rpc.ChangesOptions{Since: s.position}) {
				if err != nil {
					return err
				}
				if batch.Rows != nil {
					s.apply(batch.Rows)
					continue
				}
				s.position = batch.Position
				reached = batch.Version
			}
			return nil
		})
	}
}

// checkSinks refreshes all views, and wants their sinks to end with the same rows.
func (m *viewModel) checkSinks() {
	for _, v := range modelViews {
		m.run("REFRESH MATERIALIZED VIEW " + v.name)
		if m.sinks[v.name] == nil {
			continue
		}
		m.follow(v.name)
		got := slices.Sorted(maps.Values(m.sinks[v.name].rows))
		if want := m.rows(m.t.Context(), "SELECT * FROM "+v.name); !slices.Equal(got, want) {
			m.t.Errorf("the sink of %s has %q; want %q", v.name, got, want)
		}
	}
}
