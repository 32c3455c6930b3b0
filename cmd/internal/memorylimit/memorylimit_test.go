package memorylimit

import (
	"errors"
	"testing"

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
