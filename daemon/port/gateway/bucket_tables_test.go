package gateway

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/test/kit"
)

func TestTablesOfBucketsHaveNoFiles(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	kit.Must(0, client.Do(t.Context(), l.admin, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"}))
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
