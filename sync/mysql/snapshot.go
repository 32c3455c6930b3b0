package mysql

import (
	"context"
	"slices"
	"strings"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/sync/cdc"
)

// lockRetries leave the source's writers time between the attempts to lock.
var lockRetries = retry.Policy{Attempts: 4, Delay: 2 * time.Second, MaxDelay: 8 * time.Second}

// lockTimeout limits the wait for all tables together. lock_wait_timeout applies to each table.
const lockTimeout = 3 * time.Second

// Snapshot blocks the writers of the tables for a moment, because MySQL can neither share a snapshot nor tell its position.
func (s *source) Snapshot(ctx context.Context, names []string, jobs int) (*cdc.Snapshot, error) {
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
	if s.IsOnce && (isDenied(err) || err == errLocked) { // a single reader needs no lock
		(&cdc.Snapshot{Readers: snapshot.Readers[1:]}).Close()
		snapshot.Readers = snapshot.Readers[:1]
		err = begin(ctx, snapshot, s, names)
	}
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

var errLocked error = fault.Errorf(fault.Unavailable, "the copy cannot begin, because a long transaction is writing to its tables").
	WithHint("find the transaction: SELECT * FROM information_schema.INNODB_TRX; XA RECOVER")

func (s *source) beginLocked(ctx context.Context, snapshot *cdc.Snapshot, names []string) error {
	all, err := relations(ctx, s, names)
	if err != nil {
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if names, err = lock(ctx, c, all); err != nil {
		return err
	}
	if err := begin(ctx, snapshot, c, names); err != nil {
		return err
	}
	if !s.IsOnce {
		if snapshot.Position, err = executed(ctx, c); err != nil {
			return err
		}
	}
	return c.exec(ctx, "UNLOCK TABLES") // proves that the locks were held until now
}

// lock returns the names of the tables. The server releases the locks if this process hangs.
func lock(ctx context.Context, c *conn, all []*relation) (names []string, _ error) {
	var locks []string
	for _, r := range all {
		names = append(names, r.fullName())
		locks = append(locks, r.quoted()+" READ")
	}
	if len(all) == 0 {
		return nil, nil
	}
	limited, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	err := c.exec(limited, "SET wait_timeout = 10", "LOCK TABLES "+strings.Join(locks, ", "))
	if slices.Contains([]uint16{protocol.ER_LOCK_WAIT_TIMEOUT, protocol.ER_LOCK_DEADLOCK}, codeOf(err)) || limited.Err() != nil && ctx.Err() == nil {
		return nil, errLocked
	}
	return names, err
}

// begin starts the readers' transactions, and reads the definitions.
func begin(ctx context.Context, snapshot *cdc.Snapshot, q querier, names []string) error {
	all, err := relations(ctx, q, names)
	if err != nil {
		return err
	}
	for _, r := range snapshot.Readers {
		err := r.(*reader).conn.exec(ctx, "SET lock_wait_timeout = 3600", "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY", "SAVEPOINT unlocked")
		if err != nil {
			return err
		}
	}
	for _, r := range all {
		snapshot.Tables = append(snapshot.Tables, r.table())
	}
	return nil
}
