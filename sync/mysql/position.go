package mysql

import (
	"cmp"
	"context"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/sync/cdc"
)

type gtidSet = *protocol.MysqlGTIDSet

// parsePosition takes a set from the server, or a result of positionOf.
func parsePosition(position string) gtidSet {
	set, err := protocol.ParseMysqlGTIDSet(position)
	if err != nil {
		return new(protocol.NewMysqlGTIDSet())
	}
	return set.(gtidSet)
}

// positionOf never returns "", which means that there is no position.
func positionOf(set gtidSet) string { return cmp.Or(set.String(), "empty") }

func (*source) Includes(a, b string) bool { return parsePosition(a).Contain(parsePosition(b)) }

// executed returns the position of all committed transactions.
func executed(ctx context.Context, q querier) (string, error) {
	rows, err := q.query(ctx, "SELECT @@global.gtid_executed")
	if err != nil {
		return "", err
	}
	return positionOf(parsePosition(rows[0][0])), nil
}

// commitRetries wait for transactions that the server has sent from its log, but is still committing.
var commitRetries = retry.Policy{Attempts: 10, Delay: 50 * time.Millisecond, MaxDelay: 500 * time.Millisecond}

// checkPosition rejects a server that cannot give exactly the transactions after a position.
func (s *source) checkPosition(ctx context.Context, from gtidSet) error {
	return commitRetries.Do(ctx, func() (again bool, _ error) {
		set := quoteText(from.String())
		rows, err := s.query(ctx, "SELECT GTID_SUBTRACT("+set+", @@global.gtid_executed), GTID_SUBTRACT(@@global.gtid_purged, "+set+")")
		switch {
		case err != nil:
			return false, err
		case rows[0][0] != "":
			return true, cdc.LogLost("the server lacks the transactions %.100s, which the lake has: the URL leads to another server or to a lagging replica, "+
				"or the source was restored", rows[0][0])
		case rows[0][1] != "":
			return false, cdc.LogLost("the server has purged the transactions %.100s from its binary log, probably because of binlog_expire_logs_seconds", rows[0][1])
		}
		return false, nil
	})
}
