package fuse

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime/metrics"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	// statusName is the file that describes the mount, as JSON.
	statusName = ".status"

	// statusBytes is the fixed size of the status file. It is padded with spaces, so that stat stays correct when the
	// text changes.
	statusBytes = 12 << 10
)

// mountStatus is the content of the mount's .status file.
type mountStatus struct {
	Cluster     string           `json:"cluster"` // "ok", or why the tables cannot be listed
	Tables      int              `json:"tables"`
	Listed      time.Time        `json:"listed"` // when a node last sent the list of tables
	Lease       string           `json:"lease"`  // its id in tarn lease list
	Process     int              `json:"pid"`
	Started     time.Time        `json:"started"`
	MemoryBytes int64            `json:"memory_bytes"`
	MemoryLimit int64            `json:"memory_limit"`
	HeapBytes   uint64           `json:"heap_bytes"` // live after the last garbage collection
	ReadBytes   int64            `json:"read_bytes"`
	Failures    int64            `json:"failures"`
	LastFailure *failedOperation `json:"last_failure,omitempty"`
}

// failedOperation describes a failed filesystem operation, for the .status file.
type failedOperation struct {
	At        time.Time `json:"at"`
	Operation string    `json:"operation"`
	Path      string    `json:"path"`
	Error     string    `json:"error"`
}

// mountCounters are the mount's statistics. They are safe for concurrent use.
type mountCounters struct {
	bytes    atomic.Int64
	failures atomic.Int64
	last     atomic.Pointer[failedOperation]
}

func (c *mountCounters) fail(op, path string, err error) {
	c.failures.Add(1)
	c.last.Store(&failedOperation{
		At:        time.Now().UTC(),
		Operation: op,
		Path:      truncateForStatus(path),
		Error:     truncateForStatus(err.Error()),
	})
}

// truncateForStatus truncates a text for the fixed-size .status file: five such texts fit, even at six JSON bytes per
// character.
func truncateForStatus(text string) string { return fmt.Sprintf("%.300s", text) }

func (m *lakeFS) status() mountStatus {
	s := mountStatus{
		Cluster:     "ok",
		Lease:       m.lease.ID(),
		Process:     os.Getpid(),
		Started:     m.started.UTC(),
		MemoryBytes: m.cache.Bytes(),
		MemoryLimit: m.opts.MemoryBytes,
		HeapBytes:   liveHeapBytes(),
		ReadBytes:   m.counters.bytes.Load(),
		Failures:    m.counters.failures.Load(),
		LastFailure: m.counters.last.Load(),
	}
	if err := m.clusterError(); err != nil {
		s.Cluster = truncateForStatus(err.Error())
	}

	l := m.newest.catalog.latest()
	s.Tables = l.infos.Len() - len(l.buckets())
	s.Listed = l.currentAt.UTC()
	return s
}

func liveHeapBytes() uint64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// clusterError returns why the tables cannot be listed, or nil. It does not wait through an outage.
func (m *lakeFS) clusterError() error {
	ctx, cancel := context.WithTimeout(m.life, patience)
	defer cancel()
	_, err := m.newest.catalog.list(ctx)
	if err != nil && ctx.Err() != nil {
		return cmp.Or[error](m.lake.lastError(), errNextNode)
	}
	return err
}

// statusNode is the inode of the .status file.
type statusNode struct{ baseNode }

var (
	_ fs.NodeOpener    = (*statusNode)(nil)
	_ fs.NodeGetattrer = (*statusNode)(nil)
	_ fs.FileReader    = memoryHandle(nil)
)

// Getattr returns the attributes of the .status file.
func (n *statusNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.m.attr(&out.Attr, fileMode, statusBytes, n.m.started)
	return 0
}

// Open renders the mount's current status as JSON, which stays fixed while the file is open.
func (n *statusNode) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if opensForWriting(flags) {
		return nil, 0, syscall.EROFS
	}
	text, err := json.MarshalIndent(n.m.status(), "", "  ")
	if err != nil {
		return nil, 0, n.m.fail("open", statusName, err)
	}

	file := append(bytes.Repeat([]byte{' '}, statusBytes-1), '\n')
	copy(file, text)
	return memoryHandle(file), fuse.FOPEN_DIRECT_IO, 0
}

// memoryHandle is an open file whose content is in memory.
type memoryHandle []byte

// Read copies a part of the content.
func (h memoryHandle) Read(_ context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	n := copy(dest, h[min(off, int64(len(h))):])
	return fuse.ReadResultData(dest[:n]), 0
}
