package diskcheck

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// WriteCache is the type of a disk's write cache, as the kernel reports it.
type WriteCache string

const (
	cacheUnknown  WriteCache = ""              // for example, a file system on several devices
	cacheNone     WriteCache = "write through" // no cache, or one that survives a power failure
	cacheVolatile WriteCache = "write back"    // lost unless flushed by an fsync
	cacheMemory   WriteCache = "memory"        // a file system in memory
)

// tooFast is the fsync latency below which a disk cannot have flushed its write cache.
const tooFast = 100 * time.Microsecond

// EvaluatePower returns a log message about the behaviour of a disk in a power failure.
func EvaluatePower(cache WriteCache, took time.Duration) (slog.Level, string) {
	switch {
	case cache == cacheMemory:
		return slog.LevelWarn, "a disk of this node is in memory and is lost when the machine restarts"
	case cache == cacheVolatile && took < tooFast:
		return slog.LevelWarn, "a disk of this node has a volatile cache, " +
			"but syncs faster than a cache can be flushed: " +
			"it may lose synced data in a power failure"
	case cache == cacheVolatile:
		return slog.LevelInfo, "a disk of this node has a volatile cache; it must flush it in each fsync"
	}
	return slog.LevelInfo, "fsync latency of a disk of this node"
}

// CacheOf returns the cache type of the disk that holds dir. sys is the mount point of sysfs.
func CacheOf(sys, dir string) WriteCache {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil && (fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.RAMFS_MAGIC) {
		return cacheMemory
	}
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return cacheUnknown
	}
	return cacheOfDevice(sys, unix.Major(st.Dev), unix.Minor(st.Dev))
}

// cacheOfDevice reads the cache type of a block device. A partition has the cache type of its disk.
func cacheOfDevice(sys string, major, minor uint32) WriteCache {
	at, err := blockDevice(sys, major, minor)
	if err != nil {
		return cacheUnknown
	}
	for _, dev := range []string{at, filepath.Dir(at)} {
		b, err := os.ReadFile(filepath.Join(dev, "queue/write_cache"))
		if err != nil {
			continue
		}
		switch c := WriteCache(strings.TrimSpace(string(b))); c {
		case cacheNone, cacheVolatile:
			return c
		}
	}
	return cacheUnknown
}
