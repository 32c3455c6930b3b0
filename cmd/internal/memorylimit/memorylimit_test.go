package memorylimit

import (
	"errors"
	"math"
	"testing"
	"testing/fstest"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestAutoMemory(t *testing.T) {
	for all, want := range map[uint64]int64{
		64 << 20:  64 << 20,
		512 << 20: 256 << 20,
		1 << 30:   512 << 20,
		2 << 30:   512 << 20,
		64 << 30:  16 << 30,
	} {
		if got := Auto(memlimit.Limit(all)); got != want {
			t.Errorf("%d MiB of memory: the limit is %d MiB; want %d", all>>20, got>>20, want>>20)
		}
	}
	unknown := func() (uint64, error) { return 0, errors.New("no /proc") }
	if got := Auto(unknown); got != 512<<20 {
		t.Errorf("unknown memory: the limit is %d; want 512 MiB", got)
	}
	if got, err := Parse("auto"); err != nil || got < Min {
		t.Errorf("this machine: got %d, %v", got, err)
	}
}

func TestMemoryHigh(t *testing.T) {
	root := fstest.MapFS{
		"sys/fs/cgroup/a.slice/memory.high":           {Data: []byte("2000\n")},
		"sys/fs/cgroup/a.slice/b.service/memory.high": {Data: []byte("max\n")},
		"sys/fs/cgroup/a.slice/c.service/memory.high": {Data: []byte("1000\n")},
	}
	for cgroups, want := range map[string]uint64{
		"0::/a.slice/b.service\n":           2000,
		"1:cpu:/x\n0::/a.slice/c.service\n": 1000,
		"0::/\n":                            math.MaxUint64,
		"":                                  math.MaxUint64,
	} {
		root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte(cgroups)}
		if got := memoryHigh(root); got != want {
			t.Errorf("%q: got %d; want %d", cgroups, got, want)
		}
	}
}
