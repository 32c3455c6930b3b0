package console

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func buckets(v *visit) { v.showBuckets(nil) }

// showBuckets sends the list of buckets, with the error of an attempt to create one.
func (v *visit) showBuckets(failure error) {
	list := call(v, wire.ActionListBuckets, wire.None{})
	v.calls.Wait()
	status := http.StatusOK
	if failure != nil {
		status = statusOf(failure)
	}
	v.renderStatus(status, "buckets", "Buckets", data{
		"Err":     list.Err,
		"Buckets": paginate(v, "buckets", pageRows, list.Data.Buckets),
		"Failure": failure,
		"Form":    v.r.PostForm,
	})
}

func createBucket(v *visit) {
	req := wire.AlterBucket{Name: v.r.PostFormValue("name")}
	if v.r.PostFormValue("versioning") != "" {
		req.Options.Versioning = wire.VersioningEnabled
	}
	if err := rpc.Do(v.r.Context(), v.lake, wire.ActionCreateBucket, req); err != nil {
		v.showBuckets(err)
		return
	}
	v.redirect(place{Bucket: req.Name}.FolderURL())
}

// place is an object or a folder in a bucket. It is always in the URL, because browsers change the line breaks in a
// form.
type place struct {
	Bucket string
	Key    string // of a folder: "", or with a slash at its end
}

func (v *visit) place() place {
	query := v.r.URL.Query()
	return place{query.Get("bucket"), query.Get("key")}
}

// URL returns the address of a page or an action for the place.
func (p place) URL(path string) string {
	return path + "?" + url.Values{"bucket": {p.Bucket}, "key": {p.Key}}.Encode()
}

// FolderURL returns the address of the folder, or of the folder that has the object.
func (p place) FolderURL() string {
	return place{p.Bucket, p.Key[:strings.LastIndexByte(p.Key, '/')+1]}.URL("/bucket")
}

// Name returns the last component of the key, with the slash of a folder.
func (p place) Name() string {
	return p.Key[strings.LastIndexByte(strings.TrimSuffix(p.Key, "/"), '/')+1:]
}

// At returns another place in the bucket.
func (p place) At(key string) place { return place{p.Bucket, key} }

// Parents returns the folders above the place, below the bucket.
func (p place) Parents() (all []place) {
	for i, c := range strings.TrimSuffix(p.Key, "/") {
		if c == '/' {
			all = append(all, p.At(p.Key[:i+1]))
		}
	}
	return all
}

// folder shows a page of the subfolders and objects with a prefix. A listing has no total, and no previous page.
func folder(v *visit) {
	at := v.place()
	after := v.r.FormValue("after")
	info := call(v, wire.ActionGetBucket, wire.BucketName{Name: at.Bucket})
	list := call(v, wire.ActionListObjects, wire.ListObjects{
		Bucket:    at.Bucket,
		Prefix:    at.Key,
		Delimiter: "/",
		After:     after,
		Limit:     pageRows,
	})
	v.calls.Wait()
	if info.Err != nil {
		v.fail(info.Err)
		return
	}

	table := naming.BucketTable(at.Bucket)
	objects := selectColumns(table, "key", "size", "last_modified")
	if at.Key != "" {
		objects.Where = syntax.NewCall("starts_with", syntax.NewColumn("key"), syntax.NewString(at.Key))
	}
	query := &syntax.Query{Body: objects, OrderBy: []*syntax.OrderItem{{X: syntax.NewColumn("key")}}}
	v.render("folder", "Buckets", data{
		"At":     at,
		"Bucket": info.Data,
		"Table":  table,
		"List":   list,
		"After":  after,
		"SQL":    syntax.Format(query),
	})
}
