package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/retry"
)

// slotRetries waits for the server to notice that the previous user of the slot has ended.
var slotRetries = retry.Policy{
	Timeout:  15 * time.Second,
	Delay:    20 * time.Millisecond,
	MaxDelay: 500 * time.Millisecond,
}

func (s *source) Reset(ctx context.Context, keep bool) (position string, _ error) {
	err := slotRetries.Do(ctx, func() (bool, error) {
		_, err := s.pool.Exec(ctx,
			"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1", s.Name)
		return stateOf(err) == objectInUse, err
	})
	if err == nil {
		err = s.define(ctx, "DROP PUBLICATION IF EXISTS "+s.Name)
	}
	if err != nil || !keep {
		return "", classify(err)
	}

	options := "publish_via_partition_root = true"
	if s.version >= publishesGenerated {
		options += ", publish_generated_columns = stored"
	}
	// before the slot, which reads the catalog as of each change
	err = s.define(ctx, "CREATE PUBLICATION "+s.Name+" WITH ("+options+")")
	if err == nil {
		err = s.pool.QueryRow(ctx, "SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput')", s.Name).
			Scan(&position)
	}
	return position, classify(err)
}

// limitLockWait makes DDL give up on a lock soon, because other statements would queue behind it.
const limitLockWait = "SET LOCAL lock_timeout = '3s'; "

// define runs DDL.
func (s *source) define(ctx context.Context, statement string) error {
	_, err := s.pool.Exec(ctx, limitLockWait+statement, pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return fmt.Errorf("%s: %w", statement, err)
	}
	return nil
}

// Publish never publishes a table that it would harm. It removes row filters and column lists.
func (s *source) Publish(ctx context.Context, names []string) error {
	settings, err := s.texts(ctx, "SELECT (pubinsert AND pubupdate AND pubdelete AND pubtruncate AND "+
		"pubviaroot)::text FROM pg_publication WHERE pubname = $1", s.Name)
	if err != nil {
		return err
	}
	if !slices.Equal(settings, []string{"true"}) {
		return cdc.LogLost("the publication %s was dropped or altered", s.Name)
	}

	const members = `FROM pg_publication_rel r
		JOIN pg_publication p ON p.oid = r.prpubid JOIN pg_class c ON c.oid = r.prrelid
		JOIN pg_namespace n ON n.oid = c.relnamespace WHERE p.pubname = $1`
	const isSurplus = `n.nspname || '.' || c.relname <> ALL ($2) OR coalesce(to_json(r) ->> 'prqual', ` +
		`to_json(r) ->> 'prattrs') IS NOT NULL`
	const rawName = "convert_to(c.oid::regclass::text, getdatabaseencoding()) "
	surplus, err := s.rawTexts(ctx, "SELECT "+rawName+members+" AND ("+isSurplus+")", s.Name,
		append([]string{}, names...))
	if err == nil && len(surplus) > 0 {
		err = s.unpublish(ctx, surplus)
	}
	if err != nil {
		return classify(err)
	}
	published, err := s.texts(ctx, "SELECT n.nspname || '.' || c.relname "+members, s.Name)
	if err != nil {
		return err
	}
	missing, err := s.relations(
		ctx,
		s.pool,
		slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(published, name) })...,
	)
	for i := 0; err == nil && i < len(missing); i++ {
		if missing[i].table(false).Problem() == nil {
			err = s.define(ctx, "ALTER PUBLICATION "+s.Name+" ADD TABLE ONLY "+missing[i].quoted())
		}
	}
	return classify(err)
}

// unpublish takes quoted names in the database's encoding, because a table may have been renamed to one without a form
// in UTF-8. Only a replication connection has that encoding.
func (s *source) unpublish(ctx context.Context, tables [][]byte) error {
	conn, err := s.connectForReplication(ctx)
	if err != nil {
		return err
	}
	defer disconnect(conn)
	for _, table := range tables {
		statement := fmt.Sprintf("ALTER PUBLICATION %s DROP TABLE ONLY %s", s.Name, table)
		if err := conn.Exec(ctx, limitLockWait+statement).Close(); err != nil {
			return fmt.Errorf("%s: %w", markInvalidBytes([]byte(statement)), err)
		}
	}
	return nil
}
