package shell

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell/chart"
)

const (
	quickFor  = 500 * time.Millisecond // a quicker query shows no progress
	redrawFor = 200 * time.Millisecond
	eraseLine = "\r\x1b[K"
	noWrap    = "\x1b[?7l" // cuts a line that is wider than the terminal, so that eraseLine erases it
	wrap      = "\x1b[?7h"

	gaugeWidth = 10 // the line fits 80 columns
)

// progress is the status line of a long-running query. It is erased before the result is printed.
type progress struct {
	w       io.Writer
	ask     func() wire.Progress // fetches the current progress
	started time.Time
	took    time.Duration // time to first output
	quit    chan struct{}
	once    sync.Once
	wg      sync.WaitGroup
}

// noProgress returns a progress that shows nothing, for fast commands.
func noProgress() *progress { return &progress{quit: make(chan struct{})} }

// ShowProgress shows the progress of a query on a terminal, until stop is called. The query must use the returned
// context. If w is nil, nothing is shown.
func ShowProgress(ctx context.Context, c *rpc.Client, w io.Writer) (_ context.Context, stop func()) {
	ctx, p := startProgress(ctx, c, w)
	return ctx, p.stop
}

func startProgress(ctx context.Context, c *rpc.Client, w io.Writer) (context.Context, *progress) {
	ctx, id := rpc.WithProgress(ctx)
	p := &progress{w: w, started: time.Now(), quit: make(chan struct{})}
	p.ask = func() wire.Progress {
		ctx, cancel := context.WithTimeout(ctx, redrawFor)
		defer cancel()
		now, _ := c.Progress(ctx, id) // progress is optional
		return now
	}
	if p.w != nil {
		p.wg.Go(p.follow)
	}
	return ctx, p
}

func (p *progress) elapsed() time.Duration { return time.Since(p.started) }

func (p *progress) follow() {
	select {
	case <-p.quit:
		return
	case <-time.After(quickFor):
	}

	ticks := time.NewTicker(redrawFor)
	defer ticks.Stop()
	for {
		fmt.Fprint(p.w, eraseLine+noWrap+progressLine(p.elapsed(), p.ask())+wrap)
		select {
		case <-p.quit:
			fmt.Fprint(p.w, eraseLine)
			return
		case <-ticks.C:
		}
	}
}

// progressLine returns for example "running for 3.2 s ▕████▏     ▏ 42% of 30M rows read; Ctrl-C cancels".
func progressLine(elapsed time.Duration, p wire.Progress) string {
	text := fmt.Sprintf("running for %.1f s", elapsed.Seconds())
	if p.Total > 0 {
		done := min(float64(p.Rows)/float64(p.Total), 1)
		text += fmt.Sprintf(" %s %d%% of %s rows read",
			chart.Gauge(done, gaugeWidth), int(100*done), chart.Short(float64(p.Total)))
	}
	return text + "; Ctrl-C cancels"
}

// stop erases the progress line. It may be called more than once.
func (p *progress) stop() {
	p.once.Do(func() {
		p.took = p.elapsed()
		close(p.quit)
	})
	p.wg.Wait()
}
