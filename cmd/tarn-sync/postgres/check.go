package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// serverChecks are queries that return a row for each finding about the server.
var serverChecks = []struct {
	isError, forOnce bool
	query            string // returns the message and the hint
}{
	{true, true,
		`SELECT 'PostgreSQL ' || current_setting('server_version') || ' is too old; version 14 or later is needed',
		'upgrade the server'
		WHERE current_setting('server_version_num')::int < 140000`},
	{true, false, `SELECT 'the server is a standby', 'use the primary, or --once' WHERE pg_is_in_recovery()`},
	{true, false, `SELECT 'wal_level is ' || current_setting('wal_level') || ', but must be logical',
		'ALTER SYSTEM SET wal_level = logical; then restart PostgreSQL'
		WHERE current_setting('wal_level') <> 'logical'`},
	{true, false, `SELECT format('role %I lacks the attribute REPLICATION', rolname),
		format('ALTER ROLE %I REPLICATION', rolname) FROM pg_roles r
		WHERE rolname = current_user AND NOT rolsuper AND NOT rolreplication
		AND NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'rds_replication' AND pg_has_role(r.oid, oid, 'USAGE'))`},
	{true, false, `SELECT format('role %I cannot create a publication', current_user),
		format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user)
		WHERE NOT has_database_privilege(current_database(), 'CREATE')`},
	{true, false, `SELECT format('%s of %s replication slots are in use; a copy needs two free slots',
		count(*), current_setting('max_replication_slots')),
		format('ALTER SYSTEM SET max_replication_slots = %s; then restart PostgreSQL', count(*) + 4)
		FROM pg_replication_slots WHERE slot_name <> @name
		HAVING count(*) + 2 > current_setting('max_replication_slots')::int`},
	{true, false, `SELECT format('%s of %s WAL senders are in use; a copy needs two free senders',
		count(*), current_setting('max_wal_senders')),
		format('ALTER SYSTEM SET max_wal_senders = %s; then restart PostgreSQL', count(*) + 4)
		FROM pg_stat_replication HAVING count(*) + 2 > current_setting('max_wal_senders')::int`},
	{true, true, `SELECT format('role %I may open %s connections, but the copy needs %s',
		rolname, rolconnlimit, @connections::int), 'lower --jobs'
		FROM pg_roles
		WHERE rolname = current_user AND NOT rolsuper AND rolconnlimit BETWEEN 0 AND @connections::int - 1`},
	{true, false, `SELECT 'synchronous_standby_names matches any standby, so commits could wait for this replication',
		'name the standbys: ALTER SYSTEM SET synchronous_standby_names = …'
		WHERE current_setting('synchronous_standby_names') ~ '\*'`},
	{false, false, `SELECT 'max_slot_wal_keep_size is unlimited, ` +
		`so a stopped replication keeps WAL until the disk of the source is full',
		'ALTER SYSTEM SET max_slot_wal_keep_size = ''50GB''; then reload PostgreSQL'
		WHERE current_setting('max_slot_wal_keep_size') = '-1'`},
	{false, false, `SELECT format('the inactive replication slot %s keeps %s of WAL',
			slot_name, pg_size_pretty(coalesce(pg_current_wal_lsn() - restart_lsn, 0))),
		format('start or drop its replication; if its lake is gone: ` +
		`SELECT pg_drop_replication_slot(%L); DROP PUBLICATION %I', slot_name, slot_name)
		FROM pg_replication_slots WHERE slot_name ~ '^tarn_' AND NOT active AND slot_name <> @name
		AND NOT pg_is_in_recovery()`},
}

func (s *source) Check(ctx context.Context, jobs int) (findings []cdc.Finding, _ error) {
	args := pgx.NamedArgs{"name": s.Name, "connections": jobs + int(s.pool.Config().MaxConns)}
	for _, c := range serverChecks {
		if s.IsOnce && !c.forOnce {
			continue
		}
		f := cdc.Finding{IsError: c.isError}
		rows, _ := s.pool.Query(ctx, c.query, args) // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&f.Message, &f.Hint}, func() error {
			findings = append(findings, f)
			return nil
		})
		if err != nil {
			return nil, classify(err)
		}
	}
	return findings, nil
}

// findings returns why a table cannot be read, or must not be published.
func (r *relation) findings(isOnce bool) (all []cdc.Finding) {
	reject := func(fails bool, message, hint string) {
		if fails {
			all = append(all, cdc.Finding{
				IsError: true,
				Message: r.fullName() + " " + message,
				Hint:    hint + "; or --exclude-tables " + r.fullName(),
			})
		}
	}
	if r.isInconvertible {
		reject(true, "has a name, an enum label or a default with bytes that have no Unicode character",
			"correct it in the source; it may be the name of the table, or of its schema, columns, types or partitions")
		return all
	}
	f := r.facts
	name := r.quoted()
	reject(!f.Readable, "cannot be read by "+f.User, fmt.Sprintf(
		"GRANT USAGE ON SCHEMA %s TO %s; GRANT SELECT ON %s TO %[2]s",
		pgx.Identifier{r.Schema}.Sanitize(), f.User, name))
	reject(f.Filtered, "has row-level security, which would hide rows from the copy", "ALTER ROLE "+f.User+" BYPASSRLS")
	if isOnce {
		return all
	}

	const harm = ", so its UPDATE and DELETE statements would fail while it is published"
	full := "ALTER TABLE " + name + " REPLICA IDENTITY FULL"
	isFull := r.Identity == identityFull
	reject(!f.Owned, "can only be published by its owner", "GRANT "+f.Owner+" TO "+f.User)
	reject(!f.Logged, "is unlogged", "ALTER TABLE "+name+" SET LOGGED")
	reject(r.Identity == identityNothing, "has REPLICA IDENTITY NOTHING"+harm,
		"ALTER TABLE "+name+" REPLICA IDENTITY DEFAULT")
	reject(!isFull && r.Key == nil && f.Deferrable, "has a deferrable primary key"+harm, full)
	reject(!isFull && r.Key == nil && !f.Deferrable, "has no primary key"+harm, "add a primary key, or "+full)
	for _, p := range r.Partitions {
		hasIdentity := p.File == 0 || p.Identity == identityFull ||
			(p.Identity == "d" && r.Identity != "i" && r.Key != nil)
		reject(!hasIdentity, "has the partition "+p.Name+" without a matching replica identity"+harm,
			"ALTER TABLE "+p.Name+" REPLICA IDENTITY FULL")
		reject(!p.IsLogged, "has the unlogged or foreign partition "+p.Name, "ALTER TABLE "+p.Name+" SET LOGGED")
		isFull = isFull || p.Identity == identityFull
	}
	if r.IsPartitioned && r.Key == nil {
		all = append(all, cdc.Finding{
			Message: r.fullName() + " has no key, and a new partition does not inherit REPLICA IDENTITY FULL, " +
				"so its UPDATE and DELETE statements would fail",
			Hint: "add a primary key, or set REPLICA IDENTITY FULL in the transaction that creates a partition",
		})
	}
	for _, a := range r.generated {
		isIdentity := slices.Contains(r.Key, a.Number) || (isFull && r.version >= publishesGenerated)
		reject(isIdentity,
			fmt.Sprintf("has the generated column %q in its replica identity, but the log omits that column", a.Name),
			"use a key without generated columns")
		all = append(all, cdc.Finding{
			Message: fmt.Sprintf("the generated column %q of %s is omitted, "+
				"because the log has only stored generated columns, from PostgreSQL 18 on", a.Name, r.fullName()),
			Hint: "compute it in a view",
		})
	}
	return all
}
