package diskcheck

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestEvaluatePower expects warnings for a disk in memory and for one that cannot have
// flushed its cache.
func TestEvaluatePower(t *testing.T) {
	for _, c := range []struct {
		cache WriteCache
		took  time.Duration
		level slog.Level
		says  string
	}{
		{cacheMemory, 2 * time.Microsecond, slog.LevelWarn, "in memory"},
		{cacheVolatile, 20 * time.Microsecond, slog.LevelWarn, "faster than"},
		{cacheVolatile, 2 * time.Millisecond, slog.LevelInfo, "must flush it in each fsync"},
		{cacheNone, 20 * time.Microsecond, slog.LevelInfo, "fsync latency"},
		{cacheUnknown, 20 * time.Microsecond, slog.LevelInfo, "fsync latency"},
	} {
		if level, text := EvaluatePower(c.cache, c.took); level != c.level || !strings.Contains(text, c.says) {
			t.Errorf("%q, %v: got %v, %q; want %v and %q in it", c.cache, c.took, level, text, c.level, c.says)
		}
	}
}

// TestCacheOfDevice expects the cache of the disk for a partition, and unknown without an
// entry in sysfs.
func TestCacheOfDevice(t *testing.T) {
	sys := t.TempDir()
	device := func(major, minor int, at, cache string) {
		t.Helper()
		dev := filepath.Join(sys, "devices", at)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(os.MkdirAll(filepath.Join(sys, "dev/block"), 0o755))
		must(os.MkdirAll(dev, 0o755))
		if cache != "" {
			must(os.MkdirAll(filepath.Join(dev, "queue"), 0o755))
			must(os.WriteFile(filepath.Join(dev, "queue/write_cache"), []byte(cache+"\n"), 0o644))
		}
		must(os.Symlink(dev, filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", major, minor))))
	}
	device(259, 0, "nvme0n1", "write back")
	device(259, 1, "nvme0n1/nvme0n1p1", "")
	device(8, 0, "sda", "write through")
	device(8, 16, "sdb", "of a new kind")
	for _, c := range []struct {
		major, minor uint32
		want         WriteCache
	}{
		{259, 0, cacheVolatile}, {259, 1, cacheVolatile}, {8, 0, cacheNone}, {8, 16, cacheUnknown},
		{0, 43, cacheUnknown},
	} {
		if got := cacheOfDevice(sys, c.major, c.minor); got != c.want {
			t.Errorf("%d:%d: got %q; want %q", c.major, c.minor, got, c.want)
		}
	}
}
