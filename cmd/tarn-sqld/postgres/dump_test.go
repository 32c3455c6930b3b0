package postgres

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

func TestDumpWarnsAboutTopicsAndFeeds(t *testing.T) {
	pgDump, err := exec.LookPath("pg_dump")
	if err != nil {
		t.Skip("pg_dump is not installed")
	}
	l := servePort(t, dialerOf(startNode(t)), nil)
	_, err = l.dial(t, "").PgConn().Exec(t.Context(), `CREATE TABLE plain (id bigint);
		CREATE TABLE raw WITH (topic = 'raw');
		CREATE TABLE typed (id bigint) WITH (topic = 'json', changes = '1 day');
		INSERT INTO typed VALUES (4711)`).ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	var warnings strings.Builder
	cmd := exec.CommandContext(t.Context(), pgDump, l.url("sslmode=disable"))
	cmd.Stderr = &warnings
	dump, err := cmd.Output()
	if err != nil || !strings.Contains(string(dump), "\n4711\n") ||
		!strings.Contains(string(dump), "COPY public.raw ") {
		t.Fatalf("pg_dump: %v\n%s\n%s", err, &warnings, dump)
	}
	for _, want := range []string{`"raw"`, "typed$log", "typed$rejects", "typed$changes"} {
		if !strings.Contains(warnings.String(), want) || strings.Count(warnings.String(), "WARNING") != 2 {
			t.Errorf("want a warning for each table, one of them about %s; got\n%s", want, &warnings)
		}
	}
}

func TestDumpOmitsBuckets(t *testing.T) {
	pgDump, err := exec.LookPath("pg_dump")
	if err != nil {
		t.Skip("pg_dump is not installed")
	}
	n := startNode(t)
	c, err := rpc.Dial(t.Context(), n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := rpc.Do(t.Context(), c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"}); err != nil {
		t.Fatal(err)
	}

	l := servePort(t, dialerOf(n), nil)
	out, err := exec.CommandContext(t.Context(), pgDump, l.url("sslmode=disable")).CombinedOutput()
	if err != nil || strings.Contains(string(out), "photos.objects") ||
		!strings.Contains(string(out), `omits bucket "photos"`) {
		t.Errorf("pg_dump: %v\n%s", err, out)
	}
	columns := 0
	err = l.dial(t, "").QueryRow(t.Context(),
		"SELECT count(*) FROM information_schema.columns WHERE table_schema = 'photos'").Scan(&columns)
	if err != nil || columns != len(naming.ObjectFields()) {
		t.Errorf("information_schema has %d columns of the bucket: %v", columns, err)
	}
}

func TestDumpOfViewsAndTasks(t *testing.T) {
	pgDump, err := exec.LookPath("pg_dump")
	if err != nil {
		t.Skip("pg_dump is not installed")
	}
	l := servePort(t, dialerOf(startNode(t)), nil)
	c := l.dial(t, "").PgConn()
	_, err = c.Exec(t.Context(), `CREATE TABLE t (id bigint); CREATE MATERIALIZED VIEW filled AS SELECT * FROM t;
		CREATE VIEW plain AS SELECT * FROM filled; CREATE MATERIALIZED VIEW dependent AS SELECT * FROM plain;
		CREATE MATERIALIZED VIEW unfilled AS SELECT * FROM t WITH NO DATA;
		ALTER TABLE t RENAME id TO key; ALTER VIEW plain RENAME TO renamed`).ReadAll()
	if err == nil {
		_, err = c.Exec(t.Context(), "CREATE TASK nightly SCHEDULE '@daily' AS DELETE FROM t").ReadAll()
	}
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), pgDump, l.url("sslmode=disable")).CombinedOutput()
	dump := string(out)
	refreshes := strings.Join(regexp.MustCompile(`REFRESH MATERIALIZED VIEW .*`).FindAllString(dump, -1), "")
	if err != nil || !strings.Contains(dump, `omits task "nightly"`) ||
		refreshes != "REFRESH MATERIALIZED VIEW public.filled;REFRESH MATERIALIZED VIEW public.dependent;" {
		t.Errorf("pg_dump: %v\n%s", err, dump)
	}
	if !strings.Contains(dump, `(SELECT "key" AS "id" FROM public."t")`) ||
		!strings.Contains(dump, `public."renamed"`) {
		t.Errorf("the views do not read the current names:\n%s", dump)
	}
	rules := 0
	err = l.dial(t, "").QueryRow(t.Context(), "SELECT count(*) FROM pg_rewrite").Scan(&rules)
	if err != nil || rules != 0 {
		t.Errorf("other clients see %d rules: %v", rules, err)
	}
}
