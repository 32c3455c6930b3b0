package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
)

func TestStoppedReplica(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.append("t", 0, 3, "a")
	l.sql("CREATE TABLE _tarn_sync (name VARCHAR)")
	kit.Must(0, l.admin.MovePosition(l.Context(), wire.MovePosition{Table: "t", Name: naming.SyncLock, To: "public"}))
	ana := l.ana()
	location, _, _ := strings.Cut(l.load("t").Location, "/metadata/")
	files := ana.list("t/", true)
	kit.Must(0, l.admin.MovePosition(l.Context(), wire.MovePosition{
		Table: "_tarn_sync",
		Name:  naming.SyncTablePrefix + "1",
		To:    `{"name":"t","state":"stopped","stale_since":"2026-01-01T00:00:00Z"}`,
	}))

	wantStopped := func(what string, err error) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), `replica "t" is stopped`) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, prefix := range []string{"t/", ".csv/t/", strings.TrimPrefix(location, "s3://lake/") + "/"} {
		_, err := ana.ListObjectsV2(Bucket, prefix, "", "", "", 1000)
		wantStopped(prefix, err)
	}
	_, err := ana.get(location + "/" + iceberg.HintName)
	wantStopped("the version hint", err)
	_, answer := rest(l.Gateway, l.token, "GET namespaces/public/tables/t", "")
	if !strings.Contains(answer, `replica \"t\" is stopped`) {
		t.Errorf("loadTable: %s", answer)
	}
	kit.WantEqual(t, "files of a version", len(ana.list("t@2/", true)), len(files))
}
