package gateway

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

func TestCachedDownloadsAreAudited(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.append("t", 0, 10, "a")
	l.sql("ALTER TABLE t ALTER id SET TAG pii")
	file := l.ana().list("t/", true)[0]

	l.newToken("bob", "reader")
	key := must(client.Call(t.Context(), l.admin, wire.ActionAccessKey, wire.GetAccessKey{Token: "bob"}))
	must(l.s3(l.Gateway, key.ID, key.Secret, "").get(file))

	entries := must(client.Call(t.Context(), l.admin, wire.ActionAudit, wire.ReadAudit{Newest: true})).Entries
	if !slices.ContainsFunc(entries, func(e wire.AuditEntry) bool { return e.User == "bob" && e.Change == "read" && e.Columns == "id" }) {
		t.Errorf("the audit log lacks the download of bob: %+v", entries)
	}
}
