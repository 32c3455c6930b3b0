package tables

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// export measures the throughput of reading a whole table through Flight, with node and client on the same cores. It
// counts the decoded Arrow bytes, not the bytes on disk.
func export(ctx context.Context, b *harness.Bench) error {
	p, err := prepare(ctx, b, "lines", b.Rows)
	if err != nil {
		return err
	}
	noteInput(b, "lines", p.rows)
	if err := exportFrom(ctx, b, engine.TarnFlight, p, result.Tarn); err != nil {
		return err
	}
	return exportFrom(ctx, b, engine.Tarn, p, "in process")
}

func exportFrom(ctx context.Context, b *harness.Bench, k engine.Kind, p *loadedDataSet, label string) error {
	e, err := engine.Start(ctx, k, p.place)
	if err != nil {
		return err
	}
	defer e.Stop()
	for run := range b.Runs + 1 {
		reply, err := e.Do(engine.Request{SQL: []string{"SELECT * FROM lines"}, Count: true})
		if err != nil {
			return err
		}
		if reply.Rows != p.rows {
			return fmt.Errorf("%s exports %d rows; want %d", k, reply.Rows, p.rows)
		}
		if run > 0 {
			b.Record("export", "GiB/s", label, float64(reply.Bytes)/(1<<30)/(float64(reply.Nanos)/1e9))
		}
	}
	return nil
}
