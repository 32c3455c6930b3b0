// Package result defines the benchmark result files: one JSON file per workload, from which the benchmark pages are
// generated.
package result

import (
	"cmp"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Work is the result of one workload, for Tarn and the engines that it is compared with (peers). Ratios say how many
// times better Tarn is: above 1 it is ahead, whatever the unit.
type Work struct {
	Name    string   `json:"work"`
	Title   string   `json:"title"`
	Data    string   `json:"data"`
	Rows    int64    `json:"rows"`
	Threads int      `json:"threads"`
	Unit    string   `json:"unit"` // ms, s, MB, GiB/s, …
	SQL     string   `json:"sql,omitempty"`
	Ours    Figure   `json:"ours"`
	Peers   []Figure `json:"peers,omitempty"`
	Targets []Target `json:"targets,omitempty"`
	Growth  []Curve  `json:"growth,omitempty"`
	Queries []Query  `json:"queries,omitempty"`
	Notes   []string `json:"notes,omitempty"`
	Order   int      `json:"order"` // among all works
	Run     Run      `json:"run"`

	Overview bool `json:"overview,omitempty"` // shown in docs/benchmarks.md; the unit must be CPU time
}

// Figure is one engine's measurement of a workload.
type Figure struct {
	Engine string    `json:"engine"`
	Median float64   `json:"median"`         // warm
	Runs   []float64 `json:"runs,omitempty"` // warm, in order
	Ratio  float64   `json:"ratio,omitempty"`

	Cold      float64   `json:"cold,omitempty"` // median; 0 if not measured
	ColdRuns  []float64 `json:"cold_runs,omitempty"`
	ColdRatio float64   `json:"cold_ratio,omitempty"`
}

// Query has each engine's median time for one query of a suite such as TPC-H.
type Query struct {
	Name  string             `json:"query"`
	Ours  float64            `json:"ours"`
	Peers map[string]float64 `json:"peers"` // by engine name
}

// Cost returns Tarn's time for a query as a multiple of a peer's time.
func (q Query) Cost(peer string) float64 { return ratio(q.Ours, q.Peers[peer]) }

// Cost returns Tarn's time as a multiple of a peer's time: for a suite, the geometric mean over its queries.
func (w *Work) Cost(peer string) float64 {
	if len(w.Queries) == 0 {
		f, _ := w.Peer(peer)
		return ratio(w.Ours.Median, f.Median)
	}
	logs := 0.0
	for _, q := range w.Queries {
		logs += math.Log(q.Cost(peer))
	}
	return math.Exp(logs / float64(len(w.Queries)))
}

// Worst returns the query with the highest cost relative to a peer. The workload must be a suite.
func (w *Work) Worst(peer string) Query {
	return slices.MaxFunc(w.Queries, func(a, b Query) int { return cmp.Compare(a.Cost(peer), b.Cost(peer)) })
}

// Target is a performance goal and whether it was met.
type Target struct {
	Against string  `json:"against"` // a peer, or in words
	Ratio   float64 `json:"ratio"`
	Least   float64 `json:"at_least"`
	Aim     float64 `json:"aim,omitempty"`
	Met     bool    `json:"met"`
	Aimed   bool    `json:"aim_met"`
}

// Curve shows how one engine's cost of a workload grows with the row count.
type Curve struct {
	Engine string  `json:"engine"`
	Query  string  `json:"query"`
	Points []Point `json:"points"`
}

// Point is a query's time and peak memory at one table size.
type Point struct {
	Rows   int64   `json:"rows"`
	Millis float64 `json:"ms"`
	PeakMB float64 `json:"peak_mb"` // of the whole process
}

// Run records when and on which machine a workload was measured.
type Run struct {
	Date     time.Time         `json:"date"`
	Machine  Machine           `json:"machine"`
	Versions map[string]string `json:"versions"`
}

// Machine describes the hardware and software of a run.
type Machine struct {
	CPU         string  `json:"cpu"`
	Cores       int     `json:"cores"`
	MemoryGB    float64 `json:"memory_gb"`
	Kernel      string  `json:"kernel"`
	ReadGBs1    float64 `json:"read_gbs_1"`   // memory read by one core, GB/s
	ReadGBs     float64 `json:"read_gbs"`     // by all threads of the run together
	ColdReally  bool    `json:"cold_really"`  // pages were out of the cache when a cold run began
	LoadAverage float64 `json:"load_average"` // when the run began, without us
}

// Against returns a performance target with its outcome. ratio is Tarn's measured speedup over what, another engine or
// a fixed bound. least is the required speedup, and aim the desired speedup.
func Against(what string, ratio, least, aim float64) Target {
	return Target{
		Against: what,
		Ratio:   ratio,
		Least:   least,
		Aim:     aim,
		Met:     ratio >= least,
		Aimed:   ratio >= max(aim, least),
	}
}

// Median returns the median; for an even count, the upper of the two middle values.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(values))
	return s[len(s)/2]
}

// Compare computes Tarn's speedup over each other engine, for units where lower is better.
func (w *Work) Compare() {
	for i := range w.Peers {
		p := &w.Peers[i]
		p.Ratio = ratio(p.Median, w.Ours.Median)
		p.ColdRatio = ratio(p.Cold, w.Ours.Cold)
	}
}

func ratio(peer, ours float64) float64 {
	if ours == 0 {
		return 0
	}
	return peer / ours
}

// Peer returns another engine's measurement, by engine name.
func (w *Work) Peer(engine string) (Figure, bool) {
	for _, p := range w.Peers {
		if p.Engine == engine {
			return p, true
		}
	}
	return Figure{}, false
}

// Met reports whether a workload met all its performance targets.
func (w *Work) Met() bool {
	return !slices.ContainsFunc(w.Targets, func(t Target) bool { return !t.Met })
}

// Write stores the result in dir as NAME.json.
func (w *Work) Write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b, err := json.MarshalIndent(w, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, w.Name+".json"), append(b, '\n'), 0o644)
}

// ReadAll reads all results in a directory, in workload order.
func ReadAll(dir string) ([]*Work, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		return nil, err
	}
	var works []*Work
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return nil, err
		}
		w := &Work{}
		if err := json.Unmarshal(b, w); err != nil {
			return nil, err
		}
		works = append(works, w)
	}
	slices.SortFunc(works, func(a, b *Work) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	return works, nil
}

// Percentile returns the value below which a share of the values lies.
func Percentile(values []float64, share float64) float64 {
	s := slices.Sorted(slices.Values(values))
	return s[min(int(share*float64(len(s))), len(s)-1)]
}
