package cli

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

// progress shows a load's progress bar if standard error is a terminal, and prints lines above the bar.
type progress struct {
	term    *terminal
	bars    *mpb.Progress
	bar     *mpb.Bar
	started time.Time
	ticks   *time.Ticker
	quit    chan struct{}
	wg      sync.WaitGroup

	mu    sync.Mutex
	path  string
	src   *source.Source // being read; nil for a skipped file
	rows  int64          // totals of the finished files
	bytes int64
	index int
	files int
}

const redraw = 100 * time.Millisecond

// start shows the progress bar for loading files, if standard error is a terminal.
func (m *progress) start(files []string) {
	if m.term.progressWriter() == nil {
		return
	}
	m.started = time.Now()
	m.files = len(files)
	m.quit = make(chan struct{})
	m.bars = mpb.New(mpb.WithOutput(m.term.progressWriter()), mpb.WithAutoRefresh(), mpb.WithWidth(40))
	m.bar = m.bars.AddBar(totalSize(files),
		mpb.PrependDecorators(decor.Any(func(decor.Statistics) string { return m.label() })),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return m.speed() })),
		mpb.BarRemoveOnComplete())
	m.ticks = time.NewTicker(redraw)
	m.wg.Go(m.follow)
}

// totalSize returns the total size of the files, as far as it is known.
func totalSize(files []string) (total int64) {
	for _, f := range files {
		if info, err := os.Stat(f); err == nil {
			total += info.Size()
		}
	}
	return total
}

func (m *progress) follow() {
	for {
		select {
		case <-m.quit:
			return
		case <-m.ticks.C:
			_, bytes := m.sums()
			m.bar.SetCurrent(bytes)
		}
	}
}

// sums returns the rows and bytes that the load has read so far, from all input files.
func (m *progress) sums() (rows, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sumsLocked()
}

func (m *progress) sumsLocked() (rows, bytes int64) {
	rows = m.rows
	bytes = m.bytes
	if m.src != nil {
		r, b, _ := m.src.Progress()
		rows += r
		bytes += b
	}
	return rows, bytes
}

func (m *progress) label() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Sprintf("%d/%d %s ", m.index, m.files, sink.Printable(m.path))
}

func (m *progress) speed() string {
	rows, bytes := m.sums()
	seconds := max(time.Since(m.started).Seconds(), 0.001)
	return fmt.Sprintf(" %s  %.0f rows/s  %.1f MB/s",
		fault.Count(rows, "row"), float64(rows)/seconds, float64(bytes)/1e6/seconds)
}

// watch switches the progress bar to the next input file, or to a retry of the current file. src is nil for a skipped
// file.
func (m *progress) watch(path string, src *source.Source) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if path != m.path {
		m.rows, m.bytes = m.sumsLocked()
		m.index++
	}
	if src == nil {
		m.bytes += totalSize([]string{path})
	}
	m.path = path
	m.src = src
}

// print writes a line of output above the progress bar.
func (m *progress) print(line string) {
	if m.bars != nil && m.term.outTerminal {
		fmt.Fprintln(m.bars, sink.Printable(line))
		return
	}
	fmt.Fprintln(m.term.stdout, line)
}

// stop removes the progress bar from the terminal.
func (m *progress) stop() {
	if m.bars == nil {
		return
	}
	close(m.quit)
	m.wg.Wait()
	m.ticks.Stop()
	m.bar.Abort(true)
	m.bars.Wait()
}
