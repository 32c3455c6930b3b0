package gateway

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// script runs statements that are separated by semicolons.
func (l *testLake) script(text string) {
	for statement := range strings.SplitSeq(text, ";") {
		l.sql(statement)
	}
}

// testUser is a user with a token and its S3 key.
type testUser struct {
	s3Client
	token string
	key   wire.AccessKey
}

func (l *testLake) login(user string) testUser {
	token := l.newToken("of-"+user, user)
	key := kit.Must(rpc.Call(l.Context(), l.admin, wire.ActionAccessKey, wire.GetAccessKey{Token: "of-" + user}))
	return l.reconnect(testUser{token: token, key: key})
}

// reconnect connects a user to the lake's current gateway.
func (l *testLake) reconnect(u testUser) testUser {
	u.s3Client = l.s3(l.Gateway, u.key.ID, u.key.Secret, "")
	return u
}

// objects reads all objects of the newest version of table t, and returns their contents by key.
func (l *testLake) objects(u testUser) map[string][]byte {
	loaded := l.loadAs(u.token, "t")
	list := loaded.Metadata.Snapshots[len(loaded.Metadata.Snapshots)-1].List
	keys := []string{loaded.Location, list}
	for _, manifest := range u.avro(list) {
		keys = append(keys, manifest["manifest_path"].(string))
		for _, entry := range u.avro(keys[len(keys)-1]) {
			keys = append(keys, entry["data_file"].(map[string]any)["file_path"].(string))
		}
	}
	for _, tree := range []string{"", ".csv/", ".ndjson/", ".arrow/"} {
		keys = append(keys, u.list(tree+"t/", true)...)
	}

	all := map[string][]byte{}
	for _, key := range keys {
		all[key] = kit.Must(u.get(key))
	}
	return all
}

func (c s3Client) wantNone(objects map[string][]byte) {
	c.Helper()
	for key := range objects {
		_, err := c.get(key)
		if !slices.Contains([]string{"NoSuchKey", "AccessDenied"}, minio.ToErrorResponse(err).Code) {
			c.Errorf("GET %s: %v; want a refusal", key, err)
		}
	}
}

// revocations are ways to take full access to table t from the user bob, each with the statement that undoes it.
var revocations = [][2]string{
	{"REVOKE SELECT ON t FROM bob", "GRANT SELECT ON t TO bob"},
	{"REVOKE SELECT ON t FROM bob; GRANT INSERT ON t TO bob", "GRANT SELECT ON t TO bob"},
	{"REVOKE SELECT ON t FROM bob; GRANT SELECT (id) ON t TO bob", "GRANT SELECT ON t TO bob"},
	{"CREATE POLICY p ON t USING (p = 'a')", "DROP POLICY p ON t"},
	{"CREATE MASK m ON TAG pii USING NULL", "DROP MASK m"},
}

func TestRevocationReachesCaches(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.append("t", 0, 6, "a", "b")
	l.script("DELETE FROM t WHERE id = 0; ALTER TABLE t ALTER p SET TAG pii; CREATE USER bob; " +
		"GRANT SELECT ON t TO bob; CREATE USER boss IN ROLE admin")
	bob := l.login("bob")
	boss := l.login("boss")
	for _, change := range revocations {
		t.Log(change[0])
		cached := l.objects(bob)
		l.script(change[0])
		l.aSecondLater()
		l.objects(boss)
		bob.wantNone(cached)
		bob.list("", true) // a table that bob may not read does not fail it
		l.script(change[1])
		l.aSecondLater()
	}
}

func TestRevocationEndsDownloads(t *testing.T) {
	l := newTestLake(t)
	l.script("CREATE TABLE t (id BIGINT, p VARCHAR); CREATE USER bob; GRANT SELECT ON t TO bob")
	l.sql("INSERT INTO t VALUES (1, '" + strings.Repeat("x", 100_000) + "')")
	for range 8 {
		l.sql("INSERT INTO t SELECT * FROM t")
	}
	l.sql("CREATE OR REPLACE TABLE t AS SELECT * FROM t") // one segment of 25 MB, which exceeds the socket buffers
	bob := l.login("bob")
	for _, change := range [][2]string{revocations[0], revocations[3]} {
		download, info, _, err := bob.GetObject(
			t.Context(), Bucket, bob.list(".csv/t/", true)[0], minio.GetObjectOptions{},
		)
		kit.Must(0, err)
		l.script(change[0])
		l.aSecondLater()
		if n, err := io.Copy(io.Discard, download); err == nil {
			t.Errorf("after %s: downloaded %d of %d bytes", change[0], n, info.Size)
		}
		download.Close()
		l.script(change[1])
		l.aSecondLater()
	}
}

// newSharedLake returns a lake in which anna sees the German rows of table t with masked addresses, and bob the French
// rows without the column email. Each note has a marker of its country. All values that are hidden from both have the
// word secret or deleted.
func newSharedLake(t *testing.T, partitionBy string) (l *testLake, ana, bob testUser) {
	l = newTestLake(t)
	l.script(`CREATE TABLE t (id BIGINT, country VARCHAR, note VARCHAR, email VARCHAR NOT NULL) ` + partitionBy + `;
		INSERT INTO t VALUES (1, 'DE', 'german', 'secret1'), (2, 'FR', 'french', 'secret2'),
			(3, 'DE', 'german', 'secret3'), (4, 'secret', 'secret', 'secret4'),
			(5, 'DE', 'deleted', 'secret1'), (6, 'FR', 'deleted', 'secret2');
		DELETE FROM t WHERE id > 4;
		INSERT INTO t VALUES (7, 'secret', 'secret', 'secret');
		CREATE USER anna ATTRIBUTES (country = 'DE'); CREATE USER bob ATTRIBUTES (country = 'FR');
		GRANT SELECT ON t TO anna; GRANT SELECT (id, country, note) ON t TO bob;
		CREATE POLICY own ON t USING (country = user_attribute('country'));
		ALTER TABLE t ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING keyed_hash(value)`)
	return l, l.login("anna"), l.login("bob")
}

// ids returns the values of the column id in each committed snapshot that a user gets.
func (l *testLake) ids(u testUser) string {
	var all [][]string
	for _, snapshot := range l.loadAs(u.token, "t").Metadata.Snapshots {
		if snapshot.Summary["tarn.role"] == "" {
			values, _ := u.scan(snapshot.List)
			all = append(all, values)
		}
	}
	return fmt.Sprint(all)
}

func TestTwoUsersReadOneTable(t *testing.T) {
	for _, partitionBy := range []string{"", "PARTITION BY (country)", "PARTITION BY (truncate(6, email), country)"} {
		t.Run(partitionBy, func(t *testing.T) {
			l, ana, bob := newSharedLake(t, partitionBy)
			l.sql("CREATE USER boss IN ROLE admin")
			whole := l.objects(l.login("boss"))

			var readers sync.WaitGroup
			objects := make([]map[string][]byte, 2)
			for i, u := range []testUser{ana, bob} {
				readers.Go(func() { objects[i] = l.objects(u) })
			}
			readers.Wait()

			for i, markers := range [][]string{{"german", "french"}, {"french", "german", "email"}} {
				all := fmt.Sprintf("%s", objects[i]) // with the keys
				for j, marker := range append(markers, "secret", "deletes-") {
					if strings.Contains(all, marker) != (j == 0) {
						t.Errorf("user %d: %s is in the files: %t", i, marker, j > 0)
					}
				}
				for key, data := range objects[i] {
					if !strings.Contains(key, "/metadata/") && bytes.Contains(data, []byte("deleted")) {
						t.Errorf("%s has a deleted row", key)
					}
				}
			}
			if got := l.ids(ana) + l.ids(bob); got != "[[] [1 3 5] [1 3] [1 3]][[] [2 6] [2] [2]]" {
				t.Errorf("the snapshots have %s", got)
			}
			ana.wantNone(whole)
			ana.wantNone(objects[1])
			bob.wantNone(objects[0])

			loaded := l.loadAs(ana.token, "t")
			l.Gateway = l.startGateway()
			for key, want := range objects[0] {
				if strings.Contains(key, ".iceberg/") &&
					!bytes.Equal(kit.Must(l.vended(l.Gateway, loaded).get(key)), want) {
					t.Errorf("%s differs on another gateway", key)
				}
			}
		})
	}
}

// TestHiddenValuesDoNotChangeFiles compares two tables with several blocks that differ only in hidden rows and masked
// values.
func TestHiddenValuesDoNotChangeFiles(t *testing.T) {
	l := newTestLake(t)
	l.script("CREATE USER bob; CREATE MASK hide ON TAG pii USING NULL; CREATE TABLE numbers (id UINTEGER, p VARCHAR)")
	l.append("numbers", 0, 140_000, "a")
	bob := l.login("bob")
	var files [2][][]byte
	for i, hidden := range []string{"'x'", "CAST(id AS VARCHAR)"} {
		l.script(`CREATE TABLE t (id UINTEGER, note VARCHAR, email VARCHAR);
			INSERT INTO t SELECT id, CASE WHEN id < 10 OR id > 135000 THEN p ELSE ` + hidden + ` END, ` + hidden + `
				FROM numbers;
			GRANT SELECT ON t TO bob; CREATE POLICY ends ON t USING (id < 10 OR id > 135000);
			ALTER TABLE t ALTER email SET TAG pii`)
		l.aSecondLater()
		objects := l.objects(bob)
		for _, key := range slices.Sorted(maps.Keys(objects)) {
			if !strings.Contains(key, "/metadata/") {
				files[i] = append(files[i], objects[key])
			}
		}
		if ids := bob.column(files[i][len(files[i])-1], 0); len(ids) != 10+4999 {
			t.Errorf("the Parquet file has %d rows", len(ids))
		}
		l.sql("DROP TABLE t")
	}
	if len(files[0]) != 5 || !slices.EqualFunc(files[0], files[1], bytes.Equal) {
		t.Errorf("the %d and %d files differ", len(files[0]), len(files[1]))
	}
}

// TestStaleListingFillsNoCache: within the second in which the gateway knows a user's former restriction, the user's
// new rows must not be cached under the names that other users share.
func TestStaleListingFillsNoCache(t *testing.T) {
	l, ana, _ := newSharedLake(t, "")
	l.script("CREATE USER eva ATTRIBUTES (country = 'DE'); GRANT SELECT ON t TO eva")
	eva := l.login("eva")
	want := l.objects(ana)

	frozen := time.Now()
	l.Gateway = kit.Must(Start(t.Context(), l.own, Config{
		Listen: "127.0.0.1:0",
		Logger: quiet,
		now:    func() time.Time { return frozen },
	}))
	defer l.Close()
	ana = l.reconnect(ana)
	eva = l.reconnect(eva)
	for key := range want {
		l.sql("REVOKE admin FROM eva")
		l.loadAs(eva.token, "t")
		l.sql("GRANT admin TO eva")
		if got, err := eva.get(key); err == nil && !bytes.Equal(got, want[key]) {
			t.Errorf("%s has other bytes after a grant", key)
		}
		if got := kit.Must(ana.get(key)); !bytes.Equal(got, want[key]) {
			t.Errorf("%s has other bytes for the other user", key)
		}
	}
}

func TestFilteredTableFollowsChanges(t *testing.T) {
	l, ana, _ := newSharedLake(t, "PARTITION BY (country)")
	for _, step := range [][2]string{
		{"UPDATE t SET id = 8 WHERE id = 1", "[[] [1 3 5] [1 3] [1 3] [3 8]]"},
		{"ALTER TABLE t ADD extra INTEGER", "[[3 8]]"},
		{"DELETE FROM t WHERE id = 3", "[[3 8] [8]]"},
		{"ALTER USER anna SET ATTRIBUTES (country = 'FR')", "[[2] [2]]"},
		{"ALTER USER anna RESET ATTRIBUTES (country)", "[[] []]"},
	} {
		l.sql(step[0])
		l.aSecondLater()
		if got := l.ids(ana); got != step[1] {
			t.Errorf("after %s: %s; want %s", step[0], got, step[1])
		}
	}
	if keys := ana.list("t/", true); len(keys) != 1 || !strings.HasPrefix(keys[0], "t/part-empty-") {
		t.Errorf("without visible rows: %q", keys)
	}

	l.sql("ALTER POLICY own ON t USING (true)")
	page := kit.Must(ana.ListObjectsV2(Bucket, "t/", "", "", "", 1))
	l.sql("ALTER POLICY own ON t USING (id > 0)")
	_, err := ana.ListObjectsV2(Bucket, "t/", "", page.NextContinuationToken, "", 1)
	if err == nil || !strings.Contains(err.Error(), "have changed") {
		t.Errorf("the next page after a change of the policy: %v", err)
	}

	l.sql("ALTER POLICY own ON t USING (current_date > DATE '2000-01-01')")
	status, answer := rest(l.Gateway, ana.token, "GET namespaces/public/tables/t", "")
	if status != http.StatusForbidden || !strings.Contains(answer, "current time") {
		t.Errorf("a policy that depends on the time: %d %s", status, answer)
	}
}

// TestFilteredFilesAfterRollback gives a segment two states with equally many visible rows, which must not share a
// file.
func TestFilteredFilesAfterRollback(t *testing.T) {
	l, ana, _ := newSharedLake(t, "")
	l.sql("DELETE FROM t WHERE id = 1")
	l.sql("RESTORE TABLE t TO VERSION AS OF 3")
	l.sql("DELETE FROM t WHERE id = 3")
	l.sql("DELETE FROM t WHERE id = 2") // a hidden row
	l.aSecondLater()
	const want = "[[] [1 3 5] [1 3] [1 3] [3] [1 3] [1] [1]]"
	if got := l.ids(ana); got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

// TestNodeRefusesOtherRestrictions calls the node directly, as a modified mount could.
func TestNodeRefusesOtherRestrictions(t *testing.T) {
	l, ana, bob := newSharedLake(t, "")
	ctx := t.Context()
	trusted := kit.Must(l.admin.Authorities(ctx))
	c := testnode.Dial(t, l.node.Addr(), rpc.WithToken(ana.token, trusted))
	own := kit.Must(c.Ledger(ctx, wire.GetLedger{Name: "t"}))
	other := kit.Must(
		testnode.Dial(t, l.node.Addr(), rpc.WithToken(bob.token, trusted)).Ledger(ctx, wire.GetLedger{Name: "t"}),
	)
	segments := kit.Must(l.admin.WatchTable(ctx, wire.WatchTable{Name: "t"})).Added
	mixed := segments[0].ID
	hidden := segments[1].ID

	accepted := func(restriction, segment string, stored int) (n int) {
		_, described := c.Stored(ctx, wire.GetStored{
			Table:       own.Table,
			Schema:      1,
			Segments:    []string{segment},
			Restriction: restriction,
		})
		_, measured := c.Layout(ctx, wire.GetLayout{
			Table:       "t",
			Segment:     segment,
			Stored:      stored,
			Restriction: restriction,
		})
		_, deleted := c.Deleted(ctx, wire.GetDeleted{Table: own.Table, Segment: segment, Since: 3})
		var scanned error
		for _, scanned = range c.Scan(ctx, &expr.Query{
			Table:         "t",
			Segments:      []string{segment},
			Stored:        stored,
			RestrictionID: &restriction,
		}) {
		}
		return len(slices.DeleteFunc(
			[]error{described, measured, deleted, scanned}, func(err error) bool { return err != nil },
		))
	}
	got := []int{
		accepted(own.Restriction, mixed, 0), accepted(own.Restriction, mixed, 1), accepted(own.Restriction, hidden, 0),
		accepted(other.Restriction, mixed, 0), accepted("", mixed, 0),
	}
	if want := []int{3, 1, 0, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("accepted %v calls; want %v", got, want)
	}

	listed := kit.Must(c.WatchTable(ctx, wire.WatchTable{Name: "t"}))
	if len(listed.Added) != 1 || listed.Table.Rows+listed.Table.Bytes > 0 {
		t.Fatalf("%+v", listed)
	}
	if s := listed.Added[0]; s.Rows != 2 || s.Hash != "" || s.Bytes != 0 || s.Bounds != nil || s.Text != nil {
		t.Errorf("%+v", s)
	}
}

// TestRefusalIsNotShared: otherwise a revocation could give another user an empty listing.
func TestRefusalIsNotShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemo(time.Now, 1000, constant[string](1))
		go m.get(t.Context(), "key", forever, func(context.Context) (string, error) {
			time.Sleep(time.Second)
			return "", fault.Errorf(fault.TableNotFound, "hidden")
		})
		synctest.Wait()
		got, err := m.get(t.Context(), "key", forever, func(context.Context) (string, error) { return "files", nil })
		if got != "files" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// TestOtherFilesBeginAnotherChain: a stream's offset is the number of a file within an ancestor of the current
// snapshot. So a snapshot whose files change must not stay a parent.
func TestOtherFilesBeginAnotherChain(t *testing.T) {
	l, ana, _ := newSharedLake(t, "PARTITION BY (country)")
	before := l.loadAs(ana.token, "t").Metadata.Snapshots
	l.sql("ALTER USER anna SET ATTRIBUTES (country = 'FR')")
	l.aSecondLater()
	for i, s := range l.loadAs(ana.token, "t").Metadata.Snapshots {
		if s.Parent != 0 && s.Parent == before[i].Parent {
			t.Errorf("snapshot %d is a parent under both policies", s.Parent)
		}
	}
}
