package gateway

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

func TestCachedDownloadsAreAudited(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.append("t", 0, 10, "a")
	l.sql("ALTER TABLE t ALTER id SET TAG pii")
	l.script("CREATE USER carl IN ROLE reader")
	files := map[string]string{"bob": l.ana().list("t/", true)[0]}
	for key := range l.objects(l.login("carl")) {
		if strings.HasSuffix(key, ".avro") {
			files[fmt.Sprint("manifest", len(files))] = key
		}
	}
	if len(files) < 3 {
		t.Fatalf("want a part, a manifest and a manifest list: %v", files)
	}

	for user, file := range files {
		l.newToken(user, "reader")
		key := kit.Must(rpc.Call(t.Context(), l.admin, wire.ActionAccessKey, wire.GetAccessKey{Token: user}))
		kit.Must(l.s3(l.Gateway, key.ID, key.Secret, "").get(file))

		entries := kit.Must(rpc.Call(t.Context(), l.admin, wire.ActionAudit, wire.ReadAudit{Newest: true})).Entries
		if !slices.ContainsFunc(entries, func(e wire.AuditEntry) bool {
			return e.User == user && e.Change == "read" && e.Columns == "id"
		}) {
			t.Errorf("the audit log lacks the download of %s: %+v", file, entries)
		}
	}
}
