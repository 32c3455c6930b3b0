package vaultcopy

import (
	"context"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering/vault"
)

func TestUnavailableIsNotDamaged(t *testing.T) {
	for cause, want := range map[error]int{
		syscall.EIO:      0,
		context.Canceled: 0,
		fault.Errorf(fault.Unavailable, "no answer"): 0,
		format.ErrCorrupt: 1,
	} {
		v := kit.Must(vault.Open(vault.Dir(t.TempDir())))
		err := NewReader(nil, v).NoteDamage(mvcc.FileHash{File: 1, Hash: "00"}, cause)
		kit.WantEqual(t, "the notes after "+cause.Error(), len(kit.Must(v.List("suspects"))), want)
		kit.WantEqual(t, "CORRUPT after "+cause.Error(), fault.IsCode(err, fault.Corrupt), want == 1)
	}
}
