package mysql

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
)

const (
	// lockTimeout limits the wait for all tables together. lock_wait_timeout applies to each table.
	lockTimeout = 2 * time.Second

	// maxLocked limits the tables without a key in a snapshot, because each needs a connection.
	maxLocked = 16
)

// locks are connections that hold locks. The server releases the locks if this process hangs.
type locks struct {
	*address
	conns []*conn
}

// blockDDL takes the metadata locks of a reader, which block no writer.
func (l *locks) blockDDL(ctx context.Context, all []*relation) error {
	statements := []string{"BEGIN"}
	for _, r := range all {
		statements = append(statements, "SELECT 1 FROM "+r.quoted()+" LIMIT 0")
	}
	return l.take(ctx, statements...)
}

// blockWriters uses a connection for each table. If one connection held a lock and waited for the next, the server
// could find a deadlock, and would roll back the application's transaction. The order is random, so that a later
// attempt has the application's order.
func (l *locks) blockWriters(ctx context.Context, all []*relation) error {
	limited, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for _, i := range rand.Perm(len(all)) {
		err := l.take(limited, "LOCK TABLES "+all[i].quoted()+" READ")
		if limited.Err() != nil && ctx.Err() == nil {
			return errLocked
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (l *locks) take(ctx context.Context, statements ...string) error {
	c, err := l.connect(ctx)
	if err != nil {
		return err
	}
	l.conns = append(l.conns, c)
	err = c.exec(ctx, append([]string{"SET wait_timeout = 20"}, statements...)...)
	if slices.Contains(
		[]uint16{
			protocol.ER_LOCK_WAIT_TIMEOUT, protocol.ER_LOCK_DEADLOCK, protocol.ER_NO_SUCH_TABLE,
			protocol.ER_TABLE_DEF_CHANGED,
		},
		codeOf(err),
	) {
		return errLocked
	}
	return err
}

// release proves that the locks were held until now.
func (l *locks) release(ctx context.Context) error {
	for _, c := range l.conns {
		if err := c.exec(ctx, "COMMIT", "UNLOCK TABLES"); err != nil {
			return err
		}
	}
	return nil
}

func (l *locks) close() {
	for _, c := range l.conns {
		c.close()
	}
}
