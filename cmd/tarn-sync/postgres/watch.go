package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/retry"
)

// followed is a table of a log.
type followed struct {
	index int
	after pglogrepl.LSN
	have  *relation // the definition of the events so far

	// next is a later definition from the catalog, or nil. It applies at the latest from the position nextAt on.
	next   *relation
	nextAt pglogrepl.LSN

	message   *pglogrepl.RelationMessage // the log's last description
	isMatched bool                       // message was compared with have
}

func (t *followed) newest() *relation {
	if t.next != nil {
		return t.next
	}
	return t.have
}

// fingerprintQuery returns a text that changes with any DDL on the relations in $1, and the size of the log that the
// slot $2 retains.
const fingerprintQuery = `SELECT concat_ws(' ',
	(SELECT sum(xmin::text::int8) FROM pg_class WHERE oid = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_attribute WHERE attrelid = ANY ($1) AND attnum > 0),
	(SELECT sum(xmin::text::int8) FROM pg_index WHERE indrelid = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_inherits WHERE inhparent = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_enum),
	(SELECT sum(r.oid::int8 + p.xmin::text::int8) FROM pg_publication_rel r
		JOIN pg_publication p ON p.oid = r.prpubid WHERE p.pubname = $2)),
	coalesce((SELECT pg_current_wal_lsn() - restart_lsn FROM pg_replication_slots WHERE slot_name = $2), 0)::int8`

func (l *log) Check(ctx context.Context) (heldBytes int64, _ error) {
	oids := []uint32{}
	for _, t := range l.tables {
		oids = append(oids, t.newest().tree()...)
		for _, a := range t.newest().Columns {
			oids = append(oids, a.Composites...)
		}
	}
	fingerprint := ""
	if err := l.pool.QueryRow(ctx, fingerprintQuery, oids, l.Name).Scan(&fingerprint, &heldBytes); err != nil {
		return 0, classify(err)
	}
	if fingerprint == l.fingerprint {
		return heldBytes, nil
	}
	l.fingerprint = fingerprint
	return heldBytes, l.refresh(ctx, l.tables...)
}

// refresh reads the definitions of tables from the catalog.
func (l *log) refresh(ctx context.Context, tables ...*followed) error {
	var names []string
	for _, t := range tables {
		names = append(names, t.have.fullName())
	}
	relations, err := l.relations(ctx, l.pool, names...)
	if err != nil {
		return err
	}
	end, err := l.texts(ctx, "SELECT pg_current_wal_insert_lsn()::text")
	if err != nil {
		return err
	}
	byName := map[string]*relation{}
	for _, r := range relations {
		byName[r.fullName()] = r
	}

	for _, t := range tables {
		now := byName[t.have.fullName()]
		if now == nil {
			return cdc.ErrTableMissing
		}
		if err := checkFollowable(t.have, now); err != nil {
			return cdc.Recopy(t.have.fullName(), "%w", err)
		}
		if string(now.table(false).Detail) == string(t.newest().table(false).Detail) {
			continue
		}
		if err := l.checkNewPartitions(ctx, t.newest(), now); err != nil {
			return err
		}
		t.next = now
		t.nextAt = parseLSN(end[0])
		l.hasNext = true
	}
	return nil
}

// attachedQuery returns whether the partition $1 was attached in a later transaction than it was created, and whether
// it was created by PARTITION OF: unlike that, ATTACH rewrites the catalog rows of all columns.
const attachedQuery = `SELECT t.xmin::text::int8 <> $2,
	EXISTS (SELECT FROM pg_attribute a
		WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND a.xmin = t.xmin AND a.cmin = t.cmin)
	FROM pg_type t WHERE typrelid = $1`

// checkNewPartitions rejects a new partition that may have gained or lost rows outside the log.
func (l *log) checkNewPartitions(ctx context.Context, old, now *relation) error {
	for _, p := range now.Partitions {
		if old.partition(p.OID) != nil {
			continue
		}
		if p.File != 0 && p.File != p.OID {
			return cdc.Recopy(now.fullName(), "the new partition %s was truncated or rewritten", p.Name)
		}
		hadRows := false
		wasEmpty := false
		err := l.pool.QueryRow(ctx, attachedQuery, p.OID, p.Attached).Scan(&hadRows, &wasEmpty)
		if err == nil && !hadRows && !wasEmpty {
			err = l.pool.QueryRow(ctx, "SELECT pg_relation_size($1::oid) > 0", p.OID).Scan(&hadRows)
		}
		if err != nil {
			return classify(err)
		}
		if hadRows {
			return cdc.Recopy(now.fullName(), "the partition %s was attached, and may have had rows", p.Name)
		}
	}
	return nil
}

// maxSubtransactions bounds the distance from a transaction id to the ids of its subtransactions.
const maxSubtransactions = 1 << 20

// checkRow rejects a row of a partition, or with an enum label, that has come and gone since the catalog was last read.
// partition is the row's partition if the log has just described it, or 0.
func (l *log) checkRow(ctx context.Context, t *followed, partition uint32, row cdc.Row) error {
	isKnown := func() bool {
		now := t.newest()
		for i, a := range t.have.Columns {
			if !a.IsEnum || row == nil || row[i] == nil || cdc.IsUnchanged(row[i]) {
				continue
			}
			if at := now.index(a.Number); at >= 0 && !now.Columns[at].hasLabel(row[i]) {
				return false
			}
		}
		return partition == 0 || now.partition(partition) != nil
	}
	if !isKnown() {
		if err := l.refreshFor(ctx, t); err != nil {
			return err
		}
		if !isKnown() {
			return cdc.Recopy(t.have.fullName(),
				"the log has a row of a partition, or with an enum label, that no longer exists")
		}
	}
	if p := t.newest().partition(partition); p != nil && p.Attached-l.xid < maxSubtransactions {
		// a TRUNCATE in this transaction would leave no trace
		return cdc.Recopy(t.have.fullName(), "the partition %s got rows in the transaction that created it", p.Name)
	}
	return nil
}

// match makes a table's definition fit the log's description, before the first event after that description.
func (l *log) match(ctx context.Context, t *followed) error {
	name := t.have.fullName()
	if t.message == nil {
		return cdc.Recopy(name, "the log has a row without a description")
	}
	if !t.have.isDescribedBy(t.message) {
		if err := l.refreshFor(ctx, t); err != nil {
			return err
		}
		fitting := between(t.have, t.newest(), len(t.message.Columns))
		if fitting == nil {
			return cdc.Recopy(name, "its columns have changed several times, and the log does not tell them apart")
		}
		l.adopt(t, fitting)
	}
	if !t.have.hasIdentityIn(t.message) {
		return cdc.Recopy(name, "its replica identity has changed")
	}
	t.isMatched = true
	return nil
}

// refreshFor is refresh with the DDL of the open transaction. The server sends a transaction before queries see it.
func (l *log) refreshFor(ctx context.Context, t *followed) error {
	const query = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'transactionid' AND transactionid::text = $1)"
	for isRunning := true; ; retry.Sleep(ctx, 10*time.Millisecond) {
		if err := l.pool.QueryRow(ctx, query, fmt.Sprint(l.xid)).Scan(&isRunning); err != nil {
			return err
		}
		if !isRunning {
			return l.refresh(ctx, t)
		}
	}
}

// adoptUpTo follows the catalog's definitions that the log has passed.
func (l *log) adoptUpTo(position pglogrepl.LSN) {
	if !l.hasNext {
		return
	}
	l.hasNext = false
	for _, t := range l.tables {
		if t.next != nil && t.nextAt <= position {
			l.adopt(t, t.next)
		}
		l.hasNext = l.hasNext || t.next != nil
	}
}

func (l *log) adopt(t *followed, r *relation) {
	if r == t.have {
		return
	}
	if r == t.next {
		t.next = nil
	}
	t.have = r
	t.isMatched = false
	l.queue = append(l.queue, cdc.Event{Kind: cdc.Alter, Table: t.index, Definition: new(r.table(false))})
}
