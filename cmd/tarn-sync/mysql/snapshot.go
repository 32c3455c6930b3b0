package mysql

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/retry"
)

// lockRetries leave the source's writers time between the attempts to lock.
var lockRetries = retry.Policy{Attempts: 4, Delay: 2 * time.Second, MaxDelay: 8 * time.Second}

// Snapshot gives bounds for its position, because MySQL can neither share a snapshot nor tell its position. Only tables
// without a key need an exact position, so only their writers are blocked for a moment. Without the log, only a single
// reader is consistent.
func (s *source) Snapshot(ctx context.Context, names []string, jobs int) (*cdc.Snapshot, error) {
	if s.IsOnce {
		jobs = 1
	}
	snapshot := &cdc.Snapshot{}
	if err := s.openSnapshot(ctx, snapshot, names, jobs); err != nil {
		snapshot.Close()
		return nil, err
	}
	return snapshot, nil
}

func (s *source) openSnapshot(ctx context.Context, snapshot *cdc.Snapshot, names []string, jobs int) error {
	for range jobs {
		c, err := s.connect(ctx)
		if err != nil {
			return err
		}
		snapshot.Readers = append(snapshot.Readers, &reader{s, c})
	}
	err := lockRetries.Do(ctx, func() (again bool, err error) {
		err = s.beginLocked(ctx, snapshot, names)
		return err == errLocked, err
	})
	if err != nil {
		return err
	}

	estimates, err := catalogRows(ctx, s, names, "TABLE_ROWS", "information_schema.TABLES", "")
	for i, t := range snapshot.Tables {
		for _, row := range estimates[t.Name] {
			snapshot.Tables[i].Rows = number(row[2])
		}
	}
	return err
}

var errLocked error = fault.Errorf(fault.Unavailable,
	"the copy cannot begin, because of DDL, or because a long transaction is writing to a table without a primary key").
	WithHint("add a primary key; or find the transaction: SELECT * FROM information_schema.INNODB_TRX; XA RECOVER")

func (s *source) beginLocked(ctx context.Context, snapshot *cdc.Snapshot, names []string) error {
	held := &locks{address: s.address}
	defer held.close()
	all, err := relations(ctx, s, names)
	if err == nil {
		err = held.blockDDL(ctx, all)
	}
	if err != nil {
		return err
	}
	now, err := relations(ctx, s, names)
	switch {
	case err != nil:
	case !reflect.DeepEqual(all, now):
		err = errLocked
	case !s.IsOnce:
		keyless := slices.DeleteFunc(now, func(r *relation) bool { return len(r.Key) > 0 })
		locked := keyless[:min(len(keyless), maxLocked)]
		all = slices.DeleteFunc(all, func(r *relation) bool {
			return slices.ContainsFunc(keyless[len(locked):], func(later *relation) bool {
				return later.quoted() == r.quoted()
			})
		})
		err = held.blockWriters(ctx, locked)
	}
	if err == nil {
		err = s.begin(ctx, snapshot)
	}
	if err != nil {
		return err
	}
	for _, r := range all {
		snapshot.Tables = append(snapshot.Tables, r.table())
	}
	return held.release(ctx)
}

// begin starts the readers' transactions between two positions.
func (s *source) begin(ctx context.Context, snapshot *cdc.Snapshot) (err error) {
	if !s.IsOnce {
		snapshot.Start, err = s.executed(ctx)
	}
	for i := 0; i < len(snapshot.Readers) && err == nil; i++ {
		err = snapshot.Readers[i].(*reader).conn.exec(ctx, "SET lock_wait_timeout = 3600",
			"START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY", "SAVEPOINT unlocked")
	}
	if !s.IsOnce && err == nil {
		snapshot.Position, err = s.visible(ctx)
	}
	return err
}
