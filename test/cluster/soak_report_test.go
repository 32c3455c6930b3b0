package cluster

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/svg"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// soakSample has the measurements after a round, by the name of their series.
type soakSample struct {
	at     time.Duration // since the first round
	event  string
	values map[string]float64
}

// judgedPrefix begins the names of the series that must not grow.
const judgedPrefix = "bounded: "

const (
	maxGrowth = 0.1

	// minJudgedSpan leaves the first half enough time to fill the caches, and to reach the longest retention.
	minJudgedSpan = time.Hour

	mebibyte = 1 << 20
)

// A sample of the heap is the least of several readings. A snapshot or a merge may still be running, and a sync.Pool
// is empty only after two collections.
const (
	heapReadings        = 4
	heapReadingInterval = 500 * time.Millisecond
)

// measure samples the steady node and the mount while the clients pause, and saves the node's profiles under a prefix.
func (s *soak) measure(profiles string) map[string]float64 {
	http.DefaultClient.CloseIdleConnections()
	get := func(path string) []byte {
		body, err := callHTTP(s.t.Context(), http.MethodGet, "http://"+s.steady.HTTP+path, "", "")
		kit.NoError(s.t, err)
		return body
	}

	heap := math.Inf(1)
	for range heapReadings {
		heap = min(heap, numberAfter("# HeapAlloc = ", get("/debug/pprof/heap?gc=1&debug=1")))
		time.Sleep(heapReadingInterval)
	}
	kit.NoError(s.t, os.WriteFile(profiles+".heap", get("/debug/pprof/heap?gc=1"), 0o644))
	goroutines := get("/debug/pprof/goroutine?debug=1")
	kit.NoError(s.t, os.WriteFile(profiles+".goroutines", goroutines, 0o644))

	values := map[string]float64{
		judgedPrefix + "node, live heap (MiB)": heap / mebibyte,
		judgedPrefix + "node, goroutines":      numberAfter("goroutine profile: total ", goroutines),
		"node, peak resident (MiB)":            s.steady.PeakMiB(),
		"node, segment cache (MiB)":            numberAfter("tarn_cache_bytes ", get("/metrics")) / mebibyte,
	}
	table := "http://" + s.steady.IP + agedlake.S3Port + "/v1/namespaces/public/tables/appended"
	metadata, err := callHTTP(s.t.Context(), http.MethodGet, table, s.settings.token, "")
	kit.NoError(s.t, err)
	values["Iceberg metadata (KiB)"] = float64(len(metadata)) / 1024

	// Resident memory would hide a leak, because the mount collects garbage more often as it nears its limit.
	var mount struct {
		HeapBytes float64 `json:"heap_bytes"`
	}
	kit.NoError(s.t, json.Unmarshal(kit.Must(os.ReadFile(filepath.Join(s.mount, ".status"))), &mount))
	values["mount, live heap (MiB)"] = mount.HeapBytes / mebibyte

	processes := map[string][]int{"node": {s.steady.PID()}, "tarn-sqld": s.steady.Children(), "mount": {s.mountPID}}
	for name, pids := range processes {
		for _, pid := range pids {
			descriptors, sockets := descriptorsOf(pid)
			values[judgedPrefix+name+", descriptors"] += descriptors
			values[name+", sockets"] += sockets
			values[name+", resident (MiB)"] += float64(testproc.MemoryBytes(s.t, pid, "RssAnon")) / mebibyte
		}
	}
	for name, dirs := range map[string][]string{
		"node directory": {s.steady.Dir},
		"disks":          {s.lake.Disk(0, "hot"), s.lake.Disk(0, "cold")},
		"vaults":         {s.lake.VaultDir(agedlake.BackupVault), s.lake.VaultDir(agedlake.ArchiveVault)},
	} {
		values[name+", files"], values[name+", space (MiB)"] = usageOf(dirs)
	}
	for port, service := range s.services {
		values["step of "+port+", median (ms)"] = kit.Median(service.latencies)
		values["step of "+port+", longest (ms)"] = kit.Percentile(service.latencies, 1)
		service.latencies = nil
	}
	return values
}

// numberAfter returns the rest of the line that has a prefix.
func numberAfter(prefix string, text []byte) float64 {
	line := regexp.MustCompile(`(?m)^` + prefix + `(.*)$`).FindSubmatch(text)
	return kit.Must(strconv.ParseFloat(string(line[1]), 64))
}

// descriptorsOf counts the descriptors of a process, and the sockets among them.
func descriptorsOf(pid int) (descriptors, sockets float64) {
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, path := range paths {
		if target, _ := os.Readlink(path); strings.HasPrefix(target, "socket:") {
			sockets++
		}
	}
	return float64(len(paths)), sockets
}

func usageOf(dirs []string) (files, mebibytes float64) {
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil {
				return nil // the node has removed it
			}
			if info, err := entry.Info(); err == nil {
				files++
				mebibytes += float64(info.Size()) / mebibyte
			}
			return nil
		})
	}
	return files, mebibytes
}

// soakReport keeps the samples, a plot and the profiles in bin/soak up to date.
type soakReport struct {
	t          testing.TB
	dir, title string
	samples    []soakSample
}

func newSoakReport(t testing.TB, title string) *soakReport {
	r := &soakReport{t: t, dir: kit.Path("bin", "soak"), title: title}
	kit.NoError(t, os.RemoveAll(r.dir))
	kit.NoError(t, os.MkdirAll(filepath.Join(r.dir, "profiles"), 0o755))
	return r
}

// profilePath returns the prefix for the profiles of the next sample.
func (r *soakReport) profilePath() string {
	return filepath.Join(r.dir, "profiles", fmt.Sprintf("%03d", len(r.samples)+1))
}

func (r *soakReport) add(sample soakSample) {
	r.samples = append(r.samples, sample)
	kit.NoError(r.t, os.WriteFile(filepath.Join(r.dir, "samples.tsv"), []byte(r.table()), 0o644))
	kit.NoError(r.t, os.WriteFile(filepath.Join(r.dir, "soak.svg"), []byte(r.plot()), 0o644))
}

func (r *soakReport) series() []string {
	if len(r.samples) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(r.samples[0].values))
}

func (r *soakReport) duration() time.Duration { return r.samples[len(r.samples)-1].at }

func (r *soakReport) table() string {
	var text strings.Builder
	fmt.Fprintf(&text, "round\tseconds\tevent\t%s\n", strings.Join(r.series(), "\t"))
	for i, sample := range r.samples {
		fmt.Fprintf(&text, "%d\t%.0f\t%s", i+1, sample.at.Seconds(), sample.event)
		for _, name := range r.series() {
			fmt.Fprintf(&text, "\t%.1f", sample.values[name])
		}
		text.WriteString("\n")
	}
	return text.String()
}

// levelAt returns the lower quartile of a series in the sixth of the run before a time. A leak raises it, whereas the
// roles and the jobs of a node only add peaks.
func (r *soakReport) levelAt(name string, end time.Duration) float64 {
	var values []float64
	for _, sample := range r.samples {
		if end-r.duration()/6 <= sample.at && sample.at <= end {
			values = append(values, sample.values[name])
		}
	}
	return kit.Percentile(values, 0.25)
}

// judge logs the growth of each series in the second half. If the run was to last long enough, it also limits it.
func (r *soakReport) judge(span time.Duration) {
	isJudged := span >= minJudgedSpan && !r.t.Failed()
	if !isJudged {
		r.t.Logf("growth is judged only in a complete run of %v or more", minJudgedSpan)
	}
	for _, name := range r.series() {
		// A level that was reached before is no growth: open files and connections come and go with the events.
		middle := max(r.levelAt(name, r.duration()/3), r.levelAt(name, r.duration()/2))
		end := r.levelAt(name, r.duration())
		r.t.Logf("%-40s %8.1f in the middle, %8.1f at the end", name, middle, end)
		if isJudged && strings.HasPrefix(name, judgedPrefix) && end >= middle*(1+maxGrowth) {
			r.t.Errorf("%s has grown from %.1f to %.1f in the second half; compare the profiles in %s",
				name, middle, end, r.dir)
		}
	}
}

// The layout of the plot, in pixels.
const (
	panelColumns = 4
	panelWidth   = 300
	panelHeight  = 130
	curveWidth   = panelWidth - 24
	curveHeight  = panelHeight - 44
	plotMargin   = 40
)

// plot has a panel for each series, with an axis from zero to its largest value.
func (r *soakReport) plot() string {
	names := r.series()
	rows := (len(names) + panelColumns - 1) / panelColumns
	d := svg.New(panelColumns*panelWidth, plotMargin+rows*panelHeight, r.title)
	d.Text(8, 20, "head", "start", fmt.Sprintf("%s: %d rounds in %v; the vertical line is the middle",
		r.title, len(r.samples), r.duration().Round(time.Second)))
	for i, name := range names {
		r.drawPanel(d, name, 8+i%panelColumns*panelWidth, plotMargin+i/panelColumns*panelHeight)
	}
	return d.String()
}

func (r *soakReport) drawPanel(d *svg.Drawing, name string, left, top int) {
	highest := 1.0
	for _, sample := range r.samples {
		highest = max(highest, sample.values[name])
	}
	bottom := top + 20 + curveHeight
	d.Text(left, top+12, "name", "start", name)
	d.Text(left+curveWidth, top+12, "dim", "end", fmt.Sprintf("%.0f", highest))
	d.Line(left, bottom-curveHeight, left+curveWidth, bottom-curveHeight, "grid")
	d.Line(left+curveWidth/2, bottom-curveHeight, left+curveWidth/2, bottom, "grid")
	d.Line(left, bottom, left+curveWidth, bottom, "one")
	for _, sample := range r.samples {
		x := left + int(curveWidth*sample.at/r.duration())
		y := bottom - int(curveHeight*sample.values[name]/highest)
		d.Add(`<circle cx="%d" cy="%d" r="2.5" class="ahead"/>`, x, y)
	}
}

func TestSoakJudgesGrowth(t *testing.T) {
	const judged = judgedPrefix + "heap"
	leak := func(minute int) int { return 200 + minute }
	dip := func(minute int) int {
		if 35 <= minute && minute < 45 {
			return 55
		}
		return 75
	}
	for _, c := range []struct {
		name, series string
		minutes      int
		valueAt      func(minute int) int
		fails        bool
	}{
		{"a leak", judged, 90, leak, true},
		{"a leak that begins late", judged, 90, func(minute int) int { return max(60, minute) }, true},
		{"growth below the limit", judged, 90, func(minute int) int { return 500 + minute }, false},
		{"a cache that fills", judged, 90, func(minute int) int { return min(25, minute) }, false},
		{"peaks", judged, 90, func(minute int) int { return 100 + minute%2*minute }, false},
		{"a dip in the middle", judged, 90, dip, false},
		{"a short run", judged, 30, func(minute int) int { return minute }, false},
		{"a series without a limit", "files", 90, leak, false},
	} {
		found := &violations{TB: t}
		r := &soakReport{t: found}
		for minute := range c.minutes + 1 {
			values := map[string]float64{c.series: float64(c.valueAt(minute))}
			r.samples = append(r.samples, soakSample{at: time.Duration(minute) * time.Minute, values: values})
		}
		r.judge(r.duration())
		kit.WantEqual(t, "the failure for "+c.name, found.take() != "", c.fails)
	}
}
