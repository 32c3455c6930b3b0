package cli

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

// progress shows a progress bar for an ingest on a terminal. Elsewhere it only prints
// lines.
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
	src   *source.Source // being read; nil between files
	rows  int64          // of the files before
	bytes int64
	index int
	files int
}

const redraw = 100 * time.Millisecond

func startProgress(term *terminal, files []string) *progress {
	m := &progress{term: term, started: time.Now(), files: len(files), quit: make(chan struct{})}
	if !term.errTerminal || term.isDumb() {
		return m
	}
	m.bars = mpb.New(mpb.WithOutput(unescaped(term.stderr)), mpb.WithAutoRefresh(), mpb.WithWidth(40))
	m.bar = m.bars.AddBar(totalSize(files),
		mpb.PrependDecorators(decor.Any(func(decor.Statistics) string { return m.label() })),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return m.speed() })),
		mpb.BarRemoveOnComplete())
	m.ticks = time.NewTicker(redraw)
	m.wg.Go(m.follow)
	return m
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

// sums returns rows and bytes of all files so far.
func (m *progress) sums() (rows, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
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
	return fmt.Sprintf(" %s  %.0f rows/s  %.1f MB/s", fault.Count(rows, "row"), float64(rows)/seconds, float64(bytes)/1e6/seconds)
}

// watch shows the progress of src until finish.
func (m *progress) watch(path string, src *source.Source) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.path = path
	m.src = src
	m.index++
}

// pass counts a file that does not have to be read.
func (m *progress) pass(path string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.path = path
	m.index++
	m.bytes += totalSize([]string{path})
}

func (m *progress) finish(src *source.Source) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rows, bytes, _ := src.Progress()
	m.rows += rows
	m.bytes += bytes
	m.src = nil
}

// print writes a line of output above the bar.
func (m *progress) print(format string, args ...any) {
	if m.bars != nil && m.term.outTerminal {
		fmt.Fprintln(m.bars, sink.Printable(fmt.Sprintf(format, args...)))
		return
	}
	fmt.Fprintf(m.term.stdout, format+"\n", args...)
}

// stop removes the bar.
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
