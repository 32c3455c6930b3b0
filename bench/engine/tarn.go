package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering"
)

// tarn runs the daemon's scan in process, whether or not the lake's node is running. It needs only the files and the
// catalog state saved by SaveState.
type tarn struct {
	state *catalog.State
	disk  *tiering.Disk
	pool  *scan.Pool
	cache *format.Cache
	limit int64 // bytes that the process should stay under

	bytesRead atomic.Int64

	mu   sync.Mutex
	open map[catalog.SegmentID]*format.Reader
}

func openTarn(p Place) (*tarn, error) {
	b, err := os.ReadFile(stateFile(p.Lake))
	if err != nil {
		return nil, err
	}
	t := &tarn{open: map[catalog.SegmentID]*format.Reader{}}
	t.state, err = catalog.DecodeState(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	id, err := readIdentity(p.Lake)
	if err != nil {
		return nil, err
	}
	// Use a node's limits, so that the measurement matches what users get.
	t.limit = cmp.Or(p.Memory, daemon.DefaultMemoryLimit)
	daemon.LimitMemory(t.limit)
	t.pool, t.cache = daemon.ReadMemory(t.limit, p.Threads)
	if p.Uncached {
		t.pool, t.cache = scan.NewPool(t.limit/3, p.Threads), nil
	}
	t.disk, err = tiering.Mount(tiering.OSFS{}, filepath.Join(p.Lake, "disks", "0"), id.Cluster)
	return t, err
}

func (t *tarn) version() string {
	experiment := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "GOEXPERIMENT" {
				experiment = " GOEXPERIMENT=" + s.Value
			}
		}
	}
	return runtime.Version() + experiment
}

func (t *tarn) read() int64 { return t.bytesRead.Load() }

func (t *tarn) close() error { return nil }

func (t *tarn) ask(ctx context.Context, text string, add func(arrow.RecordBatch)) error {
	q, err := sql.Parse(text)
	if err != nil {
		return err
	}
	snap, err := t.state.Snapshot(q.Table, expr.At{})
	if err != nil {
		return err
	}
	plan, err := scan.New(ctx, snap, q, scan.Options{MemoryBytes: t.limit / 3, Pool: t.pool})
	if err != nil {
		return err
	}
	for batch, err := range plan.Run(ctx, t) {
		if err != nil {
			return err
		}
		add(batch)
	}
	return nil
}

// OpenSegment opens a segment and caches its reader, as a node does (see scan.Opener).
func (t *tarn) OpenSegment(_ context.Context, s *catalog.Segment) (*format.Reader, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.open[s.ID]; r != nil {
		return r, nil
	}
	f, err := t.disk.Open(topology.SegmentFile(s.ID).String())
	if err != nil {
		return nil, err
	}
	r, err := t.cache.Open(uint64(s.ID), &counted{f, &t.bytesRead}, f.Size())
	if err == nil {
		t.open[s.ID] = r
	}
	return r, err
}

// counted is a file that counts the bytes read from it.
type counted struct {
	*tiering.File
	sum *atomic.Int64
}

func (c *counted) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.File.ReadAt(p, off)
	c.sum.Add(int64(n))
	return n, err
}

type identity struct{ Node, Cluster string }

func readIdentity(lake string) (id identity, err error) {
	b, err := os.ReadFile(filepath.Join(lake, "node.json"))
	if err != nil {
		return id, err
	}
	return id, json.Unmarshal(b, &id)
}

func stateFile(lake string) string { return lake + ".state" }

// SaveState saves a lake's catalog state next to its directory, so that engines can read the lake while a node runs on
// it. The node must not be running yet, because SaveState opens its catalog.
func SaveState(ctx context.Context, lake string) error {
	id, err := readIdentity(lake)
	if err != nil {
		return err
	}
	c, err := replica.Open(replica.Config{
		Dir:     filepath.Join(lake, "raft"),
		Node:    id.Node,
		Cluster: id.Cluster,
		Logger:  quiet,
	})
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.Read(ctx)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		return err
	}
	return os.WriteFile(stateFile(lake), b.Bytes(), 0o644)
}
