package node_test

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc/metadata"
)

// TestRepeatedReturningInTransaction: a statement that is sent twice is not called committed, and its failure leaves no
// change.
func TestRepeatedReturningInTransaction(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (id BIGINT)", "INSERT INTO t VALUES (1)")
	tx, in := begin(t, c)
	update := wire.Statement{SQL: "UPDATE t SET id = id + 1 RETURNING id", ID: "twice"}
	if _, err := c.Execute(in, update); err != nil {
		t.Fatal(err)
	}
	_, err := c.Execute(in, update)
	if !fault.IsCode(err, fault.Conflict) || strings.Contains(err.Error(), "already committed") {
		t.Errorf("the second run: %v", err)
	}
	err = tx.Commit(t.Context())
	if !fault.IsCode(err, fault.Conflict) || answer(t.Context(), t, c, "SELECT id FROM t") != "1" {
		t.Errorf("commit: %v", err)
	}
}

// TestTemporaryTableIsPrivate: without its session's key, even an administrator cannot read, change or list a temporary
// table.
func TestTemporaryTableIsPrivate(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	const key = transport.SessionKey("user:one")
	name := key.Schema() + ".secret"
	own := metadata.AppendToOutgoingContext(t.Context(), transport.SessionHeader, string(key))
	other := metadata.AppendToOutgoingContext(t.Context(), transport.SessionHeader, "user:two")
	testnode.RunIn(own, t, c, "CREATE SCHEMA "+key.Schema(), "CREATE TABLE "+name+" (id BIGINT)",
		"INSERT INTO "+name+" VALUES (1)", "CREATE TABLE plain (id BIGINT)")

	for _, text := range []string{
		"SELECT * FROM %s", "SELECT * FROM %s2", "DESCRIBE %s", "INSERT INTO %s VALUES (2)", "DELETE FROM %s",
		"DROP TABLE %s", "ALTER TABLE %s ADD v INT", "CREATE TABLE %s2 (id BIGINT)", "CREATE TABLE copy CLONE %s",
		"CREATE OR REPLACE TABLE %s AS SELECT id FROM plain",
	} {
		if err := try(other, c, strings.ReplaceAll(text, "%s", name)); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("%s: %v", text, err)
		}
	}
	_, err := c.AlterTable(own, wire.AlterTable{Name: "plain", RenameTo: name + "2"})
	if !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("moving a table into the temporary schema: %v", err)
	}
	info, err := c.Table(own, name, expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []expr.At{
		{Table: info.ID}, {Table: info.ID, Version: 77}, {Table: info.ID, Time: info.Created.Add(-1)},
	} {
		if _, err := c.Table(other, "plain", at); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("by id, at %v: %v", at, err)
		}
	}
	if tables, err := c.Tables(t.Context()); err != nil || len(tables) != 1 {
		t.Errorf("listed: %v, %v", tables, err)
	}

	testnode.RunIn(own, t, c, "DROP TABLE "+name)
	if dropped, err := c.DroppedTables(own); err != nil || len(dropped) > 0 {
		t.Errorf("kept for undrop: %v, %v", dropped, err)
	}
}
