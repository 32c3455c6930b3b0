package gateway

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

var publicImages = wire.Publish{Bucket: photos, Prefix: "img/"}

// newPublicLake is newBucketLake with versioning, the public object img/a and the object private.
func newPublicLake(t *testing.T) (*testLake, testUser) {
	l, olga := newBucketLake(t)
	kit.Must(0, olga.EnableVersioning(t.Context(), photos))
	kit.Must(0, olga.put("img/a", "meow"))
	kit.Must(0, olga.put("private", "secret"))
	testnode.Call(t, l.admin, wire.ActionPublish, publicImages)
	return l, olga
}

func TestOnlyCurrentObjectsArePublic(t *testing.T) {
	l, olga := newPublicLake(t)
	l.script("GRANT USAGE ON SCHEMA photos TO PUBLIC; GRANT ALL ON photos.objects TO PUBLIC")
	wantResponse(t, webRequest(l.Gateway, "GET /photos/img/a?v=2", ""), "meow", "Content-Security-Policy: sandbox")
	wantResponse(t, webRequest(l.Gateway, "HEAD /img/a", "", "Host: photos.localhost"), "Content-Length: 4")
	wantResponse(t, webRequest(l.Gateway, "GET /photos/img/a?response-content-type=text/html", ""), "InvalidRequest")
	for _, request := range []string{
		"GET /photos/private", "GET /photos/missing", "GET /missing/img/a", "GET /lake/img/a", "GET /",
		"GET /photos?prefix=img/", "GET /photos/img/a?versionId=1", "GET /photos/img/a?tagging",
		"GET /photos/img/a?acl", "PUT /photos/img/a", "DELETE /photos/img/a",
		"PUT /photos/img/b?x-amz-copy-source=photos/img/a",
	} {
		wantResponse(t, webRequest(l.Gateway, request, ""), "403 Forbidden", "not signed")
	}

	wantResponse(t, olga.sign(webRequest(l.Gateway, "PUT /photos/img/t", "", "X-Amz-Tagging: k=v")), "200 OK")
	withTags := webRequest(l.Gateway, "GET /photos/img/t", "", "X-Amz-Tagging-Directive: ACCESS")
	wantResponse(t, withTags, "200 OK", "!Tagging")
	wantResponse(t, olga.sign(withTags), "X-Amz-Tagging: k=v")

	asOwner := func(request, acl, want string) {
		t.Helper()
		wantResponse(t, olga.sign(webRequest(l.Gateway, request, "", "X-Amz-Acl: "+acl)), want)
	}
	asOwner("PUT /photos/img/b", "public-read", "200 OK")
	asOwner("PUT /photos/b", "public-read", "NotImplemented")
	asOwner("PUT /photos/private?acl", "private", "200 OK")
	asOwner("PUT /photos/img/a?acl", "private", "tarn bucket unpublish")
	asOwner("DELETE /photos?policy", "", "tarn bucket unpublish")
	asOwner("DELETE /photos/img/a", "", "Delete-Marker")
	wantResponse(t, webRequest(l.Gateway, "GET /photos/img/a", ""), "NoSuchKey", "!Delete-Marker")
}

func TestNodeLimitsPublicReaders(t *testing.T) {
	l, olga := newPublicLake(t)
	ctx := rpc.For(t.Context(), anonymous)
	kit.Must(0, olga.put("img/large", strings.Repeat("x", wire.ChunkBytes)))
	open := kit.Must(l.own.OpenObject(ctx, photos, wire.ObjectVersion{Key: "img/large"}))
	defer open.Close()

	byVersion := wire.ObjectVersion{Key: "img/large", Version: &open.Object.Version}
	kit.WantEqual(t, "a version", kit.Must(l.own.HeadObject(ctx, photos, byVersion)).Refusal, wire.AccessDenied)
	earlier := kit.Must(l.own.OpenObjectAt(ctx, photos, "img/large", open.Snapshot))
	defer earlier.Close()
	kit.WantEqual(t, "an earlier state", earlier.Refusal, wire.AccessDenied)
	deletion := wire.ObjectChange{Op: wire.DeleteObject, Object: open.Object}
	l.node.WantCode(errorOf(l.own.ChangeObjects(ctx, photos, deletion)), fault.PermissionDenied)

	testnode.Call(t, l.admin, wire.ActionPublish, wire.Publish{Bucket: photos, Revoke: true})
	var last error
	for _, err := range open.Range(0, open.Object.Size) {
		last = err
	}
	l.node.WantCode(last, fault.PermissionDenied)
}

func TestOnlyAdministratorsPublish(t *testing.T) {
	l, olga := newPublicLake(t)
	ctx := t.Context()
	owner := testnode.Dial(t, l.node.Addr(), rpc.WithToken(olga.token, kit.Must(l.admin.Authorities(ctx))))
	l.node.WantCode(rpc.Do(ctx, owner, wire.ActionPublish, publicImages), fault.PermissionDenied)
	admin := kit.Must(l.own.Identify(ctx, wire.Claim{Bearer: l.newToken("root", "admin")}))
	l.node.WantCode(rpc.Do(rpc.For(ctx, admin), l.own, wire.ActionPublish, publicImages), fault.PermissionDenied)

	testnode.Call(t, l.admin, wire.ActionPublish, wire.Publish{Bucket: photos, Revoke: true})
	l.sql("ALTER TABLE photos.objects ALTER COLUMN metadata SET TAG pii")
	l.node.WantCode(rpc.Do(ctx, l.admin, wire.ActionPublish, publicImages), fault.InvalidArgument)

	var changes []string
	for _, e := range testnode.Call(t, l.admin, wire.ActionAudit, wire.ReadAudit{Newest: true}).Entries {
		if strings.HasPrefix(e.Change, "bucket ") {
			changes = append(changes, e.Change+" "+e.Detail)
		}
	}
	kit.WantEqual(t, "the audit log", fmt.Sprint(changes), `[bucket publish prefix "img/" bucket unpublish prefix ""]`)
}

func TestDropEndsPublicAccess(t *testing.T) {
	l, olga := newPublicLake(t)
	vault := t.TempDir()
	l.node.BackUpTo(vault)
	table := naming.BucketTable(photos)
	for _, bringBack := range []func(){
		func() { testnode.Call(t, l.admin, wire.ActionUndropTable, wire.UndropTable{Name: table}) },
		func() { kit.Must(l.node.Restore(wire.RestoreBackup{Vault: vault, Table: table})) },
		func() { testnode.Call(t, l.admin, wire.ActionCreateBucket, wire.AlterBucket{Name: photos}) },
	} {
		wantResponse(t, webRequest(l.Gateway, "GET /photos/img/a", ""), "meow")
		l.sql("DROP TABLE photos.objects")
		bringBack()
		kit.Must(0, olga.put("img/a", "meow"))
		wantResponse(t, webRequest(l.Gateway, "GET /photos/img/a", ""), "403 Forbidden")
		testnode.Call(t, l.admin, wire.ActionPublish, publicImages)
	}
}

func TestOtherClustersConfirmPublicAccess(t *testing.T) {
	l, olga := newPublicLake(t)
	wantResponse(t, olga.sign(webRequest(l.Gateway, "PUT /photos?cors", corsRules)), "200 OK")
	backup := wire.RestoreBackup{Vault: t.TempDir()}
	l.node.BackUpTo(backup.Vault)
	wantPublic := func(n *testnode.Node, want string) {
		t.Helper()
		b := testnode.Call(t, n.Client, wire.ActionGetBucket, wire.BucketName{Name: photos})
		kit.WantEqual(t, "the public keys", b.PublicText(), want)
		kit.WantEqual(t, "the CORS rules", len(b.Options.CORS), 2)
	}

	restored := testnode.StartWithDisks(t, 1)
	review := testnode.Call(t, restored.Client, wire.ActionReviewBackup, wire.ReviewBackup{RestoreBackup: backup})
	if !slices.Contains(review.Settings, `public access to "photos/img/"`) {
		t.Errorf("the review has %q", review.Settings)
	}
	kit.Must(restored.Restore(backup))
	wantPublic(restored, "img/*")

	standby := testnode.StartWithDisks(t, 1)
	kit.Must(standby.Follow(backup.Vault))
	wantPublic(standby, "img/*")
	testnode.Call(t, l.admin, wire.ActionPublish, wire.Publish{Bucket: photos, Revoke: true})
	l.node.BackUpTo(backup.Vault)
	kit.Must(standby.Follow(backup.Vault))
	wantPublic(standby, "")
}
