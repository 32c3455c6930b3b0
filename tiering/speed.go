package tiering

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/internal/contain"
	"golang.org/x/sys/unix"
)

// Speed is the measured performance of a disk on a single file.
type Speed struct {
	Write int64     `json:"write"` // bytes per second, including the final fsync
	Read  int64     `json:"read"`  // bytes per second, sequential
	Reads int64     `json:"reads"` // random 4 KiB reads per second, at queue depth 16
	At    time.Time `json:"at"`
}

const (
	speedFile    = "speed.json"
	speedBytes   = 256 << 20
	speedChunk   = 1 << 20
	smallRead    = 4 << 10
	speedReaders = 16
	readFor      = time.Second
)

// MeasureSpeed benchmarks a disk with a temporary file of 256 MiB, and stores the result on the disk. It takes a few
// seconds, or longer on a slow disk. Concurrent I/O is allowed, but slowed down.
func (d *Disk) MeasureSpeed(ctx context.Context) (Speed, error) {
	f, err := os.CreateTemp(filepath.Join(d.dir, tmpDir), "speed") // a crash leaves it to RemoveLeftovers
	if err != nil {
		return Speed{}, err
	}
	defer os.Remove(f.Name())
	defer f.Close()

	s, err := benchmarkFile(ctx, f)
	if err != nil {
		return s, fmt.Errorf("disk %s: %w", d.ID(), err)
	}
	d.configureReadQueue(&s)

	text, err := json.Marshal(s)
	if err != nil {
		return s, err
	}
	return s, os.WriteFile(filepath.Join(d.dir, speedFile), text, 0o600)
}

// benchmarkFile fills an empty file, and then reads it sequentially and at random.
func benchmarkFile(ctx context.Context, f *os.File) (s Speed, err error) {
	s.At = time.Now().UTC()
	s.Write, err = writeSpeed(ctx, f)
	if err != nil {
		return s, err
	}
	s.Read, err = readSpeed(ctx, f)
	if err != nil {
		return s, err
	}
	s.Reads, err = randomSpeed(ctx, f)
	return s, err
}

// fewReads is the rate of random reads per second below which a disk is treated as rotating.
const fewReads = 1000

// configureReadQueue enables the disk's elevator read queue if the benchmark result s shows slow seeks. s may be nil.
func (d *Disk) configureReadQueue(s *Speed) {
	g, guarded := d.fs.(*Guard)
	switch {
	case !guarded || s == nil:
	case s.Reads < fewReads:
		g.queue.CompareAndSwap(nil, &readQueue{})
	default:
		g.queue.Store(nil)
	}
}

// Speed returns the disk's stored benchmark result, or nil if it was never measured.
func (d *Disk) Speed() *Speed {
	text, err := os.ReadFile(filepath.Join(d.dir, speedFile))
	s := &Speed{}
	if err != nil || json.Unmarshal(text, s) != nil {
		return nil
	}
	return s
}

// eachChunk reads or writes the whole disk benchmark file sequentially.
func eachChunk(ctx context.Context, chunk []byte, do func([]byte, int64) (int, error)) error {
	for off := int64(0); off < speedBytes; off += speedChunk {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if _, err := do(chunk, off); err != nil {
			return err
		}
	}
	return nil
}

func writeSpeed(ctx context.Context, f *os.File) (int64, error) {
	chunk := make([]byte, speedChunk)
	_, _ = rand.NewChaCha8([32]byte{}).Read(chunk) // some disks compress
	began := time.Now()
	if err := eachChunk(ctx, chunk, f.WriteAt); err != nil {
		return 0, err
	}
	err := f.Sync()
	return perSecond(speedBytes, time.Since(began)), err
}

func readSpeed(ctx context.Context, f *os.File) (int64, error) {
	if err := forgetPages(f, unix.FADV_SEQUENTIAL); err != nil {
		return 0, err
	}
	chunk := make([]byte, speedChunk)
	began := time.Now()
	if err := eachChunk(ctx, chunk, f.ReadAt); err != nil {
		return 0, err
	}
	return perSecond(speedBytes, time.Since(began)), nil
}

func randomSpeed(ctx context.Context, f *os.File) (int64, error) {
	if err := forgetPages(f, unix.FADV_RANDOM); err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, readFor)
	defer cancel()

	var reads atomic.Int64
	var failed atomic.Pointer[error]
	var all contain.WaitGroup
	began := time.Now()
	for i := range speedReaders {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), 0))
			p := make([]byte, smallRead)
			for ctx.Err() == nil {
				off := rng.Int64N(speedBytes/smallRead) * smallRead
				if _, err := f.ReadAt(p, off); err != nil {
					failed.Store(&err)
					return
				}
				reads.Add(1)
			}
		})
	}
	all.Wait()

	if err := failed.Load(); err != nil {
		return 0, *err
	}
	return perSecond(reads.Load(), time.Since(began)), nil
}

// forgetPages evicts the file from the page cache, and advises the kernel of the access pattern.
func forgetPages(f *os.File, order int) error {
	for _, advice := range []int{unix.FADV_DONTNEED, order} {
		if err := unix.Fadvise(int(f.Fd()), 0, 0, advice); err != nil {
			return err
		}
	}
	return nil
}

func perSecond(n int64, took time.Duration) int64 { return int64(float64(n) / took.Seconds()) }
