package replica

import (
	"fmt"
	"io"
	"sync"

	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

// progress prints messages, and shows the rows of a copy on a terminal. It is safe for concurrent use.
type progress struct {
	mu    sync.Mutex
	bars  *mpb.Progress // nil: no bar is shown
	bar   *mpb.Bar
	total int64
	line  string // the last line printed
}

// start shows a bar for an estimated number of rows, unless terminal is nil.
func (p *progress) start(terminal io.Writer, rows int64) (stop func()) {
	if terminal == nil {
		return func() {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total = rows
	p.bars = mpb.New(mpb.WithOutput(terminal), mpb.WithAutoRefresh(), mpb.WithWidth(40))
	p.bar = p.bars.AddBar(
		0, mpb.AppendDecorators(decor.CountersNoUnit("%d of about %d rows"), decor.AverageSpeed(nil, "  %.0f rows/s")),
	)
	p.bar.SetTotal(rows, false)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.bar.Abort(true)
		p.bars.Wait()
		p.bars = nil
	}
}

func (p *progress) add(rows int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bars != nil {
		p.bar.IncrInt64(rows)
		p.bar.SetTotal(max(p.total, p.bar.Current()), false)
	}
}

// print writes a line above the bar, unless it repeats the previous line.
func (p *progress) print(out io.Writer, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bars != nil {
		out = sink.NewPrintableWriter(p.bars)
	}
	if line != p.line {
		fmt.Fprintln(out, line)
	}
	p.line = line
}
