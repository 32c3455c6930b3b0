package gateway

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestTablesOfBucketsHaveNoFiles(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	kit.Must(0, rpc.Do(t.Context(), l.admin, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"}))
	kit.Must(l.admin.PutObject(
		t.Context(),
		"photos",
		wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "k"}},
		strings.NewReader("x"),
		nil,
	))

	if keys := l.ana().list("", true); len(keys) != 1 || !strings.HasPrefix(keys[0], "t/") {
		t.Errorf("the bucket lake has %q", keys)
	}
	r := newGateway(l.admin, wire.Hello{}, Config{}).readerFor(wire.User{})
	if tables := kit.Must(r.list(t.Context())).Tables; len(tables) != 1 {
		t.Errorf("the Iceberg catalog has %d tables", len(tables))
	}
	for _, table := range []string{"photos.objects", "photos.objects$versions", "photos.objects$chunks"} {
		if keys := l.ana().list(table+"/", true); keys != nil {
			t.Errorf("%s has the files %q", table, keys)
		}
		_, err := r.newest(t.Context(), wire.GetLedger{Name: table})
		if !fault.IsCode(err, fault.TableNotFound) || !strings.Contains(err.Error(), "belongs to a bucket") {
			t.Errorf("%s as an Iceberg table: %v", table, err)
		}
	}
}

func TestBucketIsNoNamespace(t *testing.T) {
	l := newTestLake(t)
	change := func(req wire.ChangeSchema) error {
		req.Name = "staging"
		return rpc.Do(t.Context(), l.admin, wire.ActionIcebergNamespace, req)
	}
	wantNamespace := func(want bool) {
		t.Helper()
		l.aSecondLater()
		_, list := rest(l.Gateway, l.token, "GET namespaces", "")
		status, _ := rest(l.Gateway, l.token, "GET namespaces/staging", "")
		if strings.Contains(list, "staging") != want || (status == 200) != want {
			t.Errorf("the list is %s, and the status %d; want the namespace to exist: %t", list, status, want)
		}
	}
	l.fillBucket("staging")
	wantNamespace(false)

	kit.Must(0, change(wire.ChangeSchema{Create: true}))
	wantNamespace(true)
	l.create("staging.a")
	testnode.WantRefusal(t, l.admin, "DROP SCHEMA staging CASCADE", `bucket "staging" is not empty`)
	l.sql("DROP TABLE staging.a")
	kit.Must(0, change(wire.ChangeSchema{Drop: true}))
	wantNamespace(false)

	testnode.WantRefusal(t, l.admin, "DROP SCHEMA staging CASCADE", `bucket "staging" is not empty`)
	l.script("CREATE ROLE app; GRANT USAGE ON SCHEMA staging TO app")
	testnode.WantRefusal(t, l.admin, "DROP SCHEMA staging", "privileges")
	testnode.WantSQL(t, l.admin, "SELECT key FROM staging.objects", "k")
}

// fillBucket creates a bucket with the object k.
func (l *testLake) fillBucket(name string) {
	testnode.Call(l.T, l.admin, wire.ActionCreateBucket, wire.AlterBucket{Name: name})
	put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "k"}}
	kit.Must(l.admin.PutObject(l.Context(), name, put, strings.NewReader("x"), nil))
}

func TestBucketsWithNamesThatSQLReserves(t *testing.T) {
	l := newTestLake(t)
	for _, name := range []string{"main", "memory", "public", "system", "temp"} {
		l.fillBucket(name)
		testnode.WantSQL(t, l.admin, "SELECT key FROM "+name+"_bucket.objects", "k")
	}
	l.fillBucket("temp.eu")
	testnode.WantSQL(t, l.admin, "SELECT name FROM system.buckets ORDER BY 1", "main;memory;public;system;temp;temp.eu")

	for _, name := range []string{"temp_bucket", naming.TablesBucket, naming.UploadsBucket} {
		if rpc.Do(t.Context(), l.admin, wire.ActionCreateBucket, wire.AlterBucket{Name: name}) == nil {
			t.Errorf("bucket %s was created", name)
		}
	}
	if _, err := rpc.Call(
		t.Context(), l.admin, wire.ActionGetBucket, wire.BucketName{Name: "temp_bucket"},
	); err == nil {
		t.Error("temp_bucket is an alias of temp")
	}
}
