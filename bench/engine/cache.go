package engine

import (
	"os"
	"path/filepath"
)

// CacheDir returns the directory in which benchmarks keep their data from run to run.
func CacheDir() (string, error) {
	if dir := os.Getenv("TARN_BENCH_CACHE"); dir != "" {
		return filepath.Abs(dir)
	}
	base, err := os.UserCacheDir()
	if err != nil {
		base = os.TempDir()
	}
	return filepath.Join(base, "tarn-bench"), nil
}
