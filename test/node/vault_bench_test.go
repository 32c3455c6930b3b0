package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/tiering/vault"
)

// slowVault is a vault on a slow disk.
type slowVault struct {
	vault.Store
	disk *slowDisk
}

type slowObject struct {
	vault.Object
	disk *slowDisk
}

type slowSource struct {
	vault.Source
	disk *slowDisk
}

func (v slowVault) Create(name string) (vault.Object, error) {
	o, err := v.Store.Create(name)
	return slowObject{o, v.disk}, err
}

func (v slowVault) Open(name string) (vault.Source, error) {
	s, err := v.Store.Open(name)
	return slowSource{s, v.disk}, err
}

func (o slowObject) Write(p []byte) (int, error) {
	o.disk.use(len(p), dirtyTime)
	return o.Object.Write(p)
}

func (o slowObject) Commit() error {
	o.disk.use(0, 0)
	return o.Object.Commit()
}

func (s slowSource) ReadAt(p []byte, off int64) (int, error) {
	s.disk.use(len(p), 0)
	return s.Source.ReadAt(p, off)
}

// BenchmarkVault backs up, restores and archives a table with a vault of 50 MB/s. backup, restore and archive are the
// part of this speed that was used: 1 is the best. An archive reads back what it writes, and both count. incremental is
// the time of a backup with 1 % new rows, relative to the full one.
func BenchmarkVault(b *testing.B) {
	r := newTierRig(b, "warm", 1<<40)
	disk := &slowDisk{}
	places := func(_ context.Context, v vaults.Vault) (vault.Store, error) {
		return slowVault{vault.Dir(v.Place), disk}, nil
	}
	r.node.Archiver.Places = places
	r.node.Backups.Places = places
	r.fill("t", tierRows/2)
	_, err := rpc.Call(b.Context(), r.c, wire.ActionAddVault, wire.AddVault{
		Name:    "slow",
		Place:   b.TempDir(),
		Durable: true,
	})
	if err != nil {
		b.Fatal(err)
	}

	backUp := func() time.Duration {
		disk.begin()
		begin := time.Now()
		_, err := rpc.Call(b.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: "slow"})
		if err != nil {
			b.Fatal(err)
		}
		return time.Since(begin)
	}
	for b.Loop() {
		full := backUp()
		b.ReportMetric(disk.load(), "backup")
		r.fill("more", tierRows/200)
		b.ReportMetric(float64(backUp())/float64(full), "incremental")

		disk.begin()
		_, err := rpc.Call(b.Context(), r.c, wire.ActionRestoreBackup, wire.RestoreBackup{
			Vault: "slow",
			Table: "t",
			As:    "again",
		})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(disk.load(), "restore")

		disk.begin()
		_, err = r.c.AlterTable(b.Context(), wire.AlterTable{
			Name:    "again",
			Options: &wire.TableOptions{StoragePolicy: "hot for 1 day, then vault slow"},
		})
		if err != nil {
			b.Fatal(err)
		}
		for archived := false; !archived; time.Sleep(20 * time.Millisecond) {
			r.node.Archiver.Step(b.Context())
			list, err := rpc.Call(b.Context(), r.c, wire.ActionVaults, wire.None{})
			if err != nil {
				b.Fatal(err)
			}
			archived = list.Vaults[0].Rows == tierRows/2
		}
		b.ReportMetric(disk.load(), "archive")
	}
	b.ReportMetric(0, "ns/op")
}
