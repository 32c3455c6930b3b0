package gateway

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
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
}

func (l *testLake) login(user string) testUser {
	token := l.newToken("of-"+user, user)
	key := must(client.Call(l.Context(), l.admin, wire.ActionAccessKey, wire.GetAccessKey{Token: "of-" + user}))
	return testUser{l.s3(l.Gateway, key.ID, key.Secret, ""), token}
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
		all[key] = must(u.get(key))
	}
	return all
}

func (c s3Client) wantNone(objects map[string][]byte) {
	c.Helper()
	for key := range objects {
		if _, err := c.get(key); !slices.Contains([]string{"NoSuchKey", "AccessDenied"}, minio.ToErrorResponse(err).Code) {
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
	l.script("DELETE FROM t WHERE id = 0; ALTER TABLE t ALTER p SET TAG pii; CREATE USER bob; GRANT SELECT ON t TO bob; CREATE USER boss IN ROLE admin")
	bob, boss := l.login("bob"), l.login("boss")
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
		download, info, _, err := bob.GetObject(t.Context(), Bucket, bob.list(".csv/t/", true)[0], minio.GetObjectOptions{})
		must(0, err)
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
