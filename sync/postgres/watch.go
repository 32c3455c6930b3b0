package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/sync/cdc"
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

// fingerprintQuery returns a text that changes with any DDL on the relations in $1, and the size of the log that the slot $2 retains.
const fingerprintQuery = `SELECT concat_ws(' ',
	(SELECT sum(xmin::text::int8) FROM pg_class WHERE oid = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_attribute WHERE attrelid = ANY ($1) AND attnum > 0),
	(SELECT sum(xmin::text::int8) FROM pg_index WHERE indrelid = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_inherits WHERE inhparent = ANY ($1)),
	(SELECT sum(xmin::text::int8) FROM pg_enum),
	(SELECT sum(r.oid::int8 + p.xmin::text::int8) FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid WHERE p.pubname = $2)),
	coalesce((SELECT pg_current_wal_lsn() - restart_lsn FROM pg_replication_slots WHERE slot_name = $2), 0)::int8`

func (l *log) Check(ctx context.Context) (heldBytes int64, _ error) {
	oids := []uint32{}
	for _, t := range l.tables {
		oids = append(oids, t.newest().tree()...)
		for _, a := range t.newest().Columns {
			if a.Composite != 0 {
				oids = append(oids, a.Composite)
			}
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

// checkNewPartitions rejects a new partition that may have had rows when it was attached, because the log does not have them.
func (l *log) checkNewPartitions(ctx context.Context, old, now *relation) error {
	for _, p := range now.Partitions {
		if slices.Contains(old.tree(), p.OID) {
			continue
		}
		hadRows := p.Created != p.Attached
		if !hadRows {
			query := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s WHERE tableoid = %d AND xmin::text = $1)", p.Name, p.OID)
			if err := l.pool.QueryRow(ctx, query, p.Attached).Scan(&hadRows); stateOf(err) != "" {
				hadRows = true
			} else if err != nil {
				return classify(err)
			}
		}
		if hadRows {
			return cdc.Recopy(now.fullName(), "the partition %s was attached, and may have had rows", p.Name)
		}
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
		if err := l.awaitVisible(ctx); err != nil {
			return err
		}
		if err := l.refresh(ctx, t); err != nil {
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

// awaitVisible waits until queries see the open transaction, because the server sends a transaction as soon as its commit is durable.
func (l *log) awaitVisible(ctx context.Context) error {
	const query = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'transactionid' AND transactionid::text = $1)"
	for isRunning := true; ; retry.Sleep(ctx, 10*time.Millisecond) {
		if err := l.pool.QueryRow(ctx, query, fmt.Sprint(l.xid)).Scan(&isRunning); err != nil || !isRunning {
			return err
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
