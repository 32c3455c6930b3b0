package cluster

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// sites are a bank's backups, and the second site that follows them.
type sites struct {
	bank    *bankTest
	vault   string
	standby *cluster

	mu       sync.Mutex
	backups  map[string]period // of the acknowledged backups, by name
	followed time.Time         // the second site has all commits before it
}

// period is the time from a call to its return.
type period struct{ from, to time.Time }

// newSites makes the first backup, and starts the second site.
func newSites(b *bankTest) *sites {
	s := &sites{
		bank:    b,
		vault:   filepath.Join(b.dir, "vault"),
		standby: newCluster(b.t, 1),
		backups: map[string]period{},
	}
	b.must(os.Mkdir(s.vault, 0o700))
	b.must(s.backUp(b.t.Context(), b.sessionAt(b.Nodes[0])))
	b.must(s.follow(b.t.Context(), s.standby.sessionAt(s.standby.Nodes[0])))
	return s
}

// jobs make backups and follow them, and read the second site meanwhile.
func (s *sites) jobs() []job {
	standby := dialFlight(s.standby.addrs(), rpc.WithCertificate(s.standby.admin))
	return []job{
		{s.bank.anyFlight, 2 * time.Second, s.backUp},
		{standby, time.Second, s.follow},
	}
}

func (s *sites) backUp(ctx context.Context, primary session) error {
	from := time.Now()
	done, err := rpc.Call(
		ctx, primary.(*flightSession).client, wire.ActionCreateBackup, wire.CreateBackup{Vault: s.vault, New: true},
	)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backups[done.Name] = period{from, time.Now()}
	return nil
}

// follow advances the second site by a step, and reads it without a pause until the step is complete.
func (s *sites) follow(ctx context.Context, standby session) error {
	step := make(chan error, 1)
	go func() {
		done, err := rpc.Call(
			ctx, standby.(*flightSession).client, wire.ActionFollow, wire.FollowBackups{Vault: s.vault},
		)
		s.mu.Lock()
		defer s.mu.Unlock()
		if made, ok := s.backups[done.Backup]; ok {
			s.followed = made.from
		}
		step <- err
	}()

	for complete := false; !complete; {
		complete = len(step) > 0
		s.mu.Lock()
		followed := s.followed
		s.mu.Unlock()
		if followed.IsZero() { // it has no tables yet
			break
		}
		if err := s.bank.audit(ctx, standby, "second site", followed, time.Time{}); err != nil && ctx.Err() == nil {
			s.bank.t.Errorf("reading the second site: %v", err)
		}
	}
	return <-step
}

// auditBackups brings the second site up to date, and then restores each backup in the vault into an empty cluster.
func (s *sites) auditBackups() {
	b := s.bank
	ctx := b.t.Context()
	b.must(s.backUp(ctx, b.sessionAt(b.Nodes[0])))
	b.must(s.follow(ctx, s.standby.sessionAt(s.standby.Nodes[0])))

	empty := newCluster(b.t, 1).dial()
	list, err := rpc.Call(ctx, empty, wire.ActionBackups, wire.VaultName{Vault: s.vault})
	b.must(err)
	unlisted := maps.Clone(s.backups)
	for _, backup := range list.Backups {
		delete(unlisted, backup.Name)
		_, err := rpc.Call(ctx, empty, wire.ActionRestoreBackup, wire.RestoreBackup{
			Vault:  s.vault,
			Backup: backup.Name,
		})
		b.must(err)

		made := s.backups[backup.Name] // zero if its response was lost
		b.must(b.audit(ctx, &flightSession{client: empty}, "backup", made.from, made.to))
		for _, table := range bank.Tables {
			b.must(empty.DropTable(ctx, table))
		}
	}
	if len(unlisted) > 0 {
		b.t.Errorf("acknowledged backups are not in the vault: %v", slices.Sorted(maps.Keys(unlisted)))
	}
}
