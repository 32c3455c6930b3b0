// Package s3 implements the read-only part of the Amazon S3 protocol, for one bucket with path-style addressing:
//
//	GET /                                     ListBuckets
//	GET /lake?list-type=2&prefix=orders/      ListObjectsV2, and ListObjects without list-type
//	GET /lake/orders/part-….parquet           GetObject and HeadObject, with ranges and conditions
//
// It knows nothing about tables: a [Bucket] supplies the objects, and [ParseSignature] identifies the caller. Source: the
// Amazon S3 API Reference.
package s3

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strings"
	"time"
)

// Region is the region that Tarn reports. Signatures may use any region.
const Region = "tarn"

// Bucket lists and opens objects. Its errors are *Error or *fault.Error.
type Bucket interface {
	// List fills a listing page with the bucket's keys.
	List(context.Context, *Page) error

	// Open returns the object with a key.
	Open(ctx context.Context, key string) (Object, error)
}

// Info describes an object.
type Info struct {
	Key      string
	Size     int64
	ETag     string // without quotes
	Modified time.Time
	Archived bool // it cannot be read now
}

// Object is an S3 object's metadata with a function that reads its content.
type Object struct {
	Info
	Type string // content type

	// BytesAt returns between 1 and most bytes at an offset in the object. They are valid until the next call, and must not be modified.
	BytesAt func(ctx context.Context, off int64, most int) ([]byte, error)
}

// Serve handles a request for the named bucket. The caller must have authenticated the request. Pass a returned error to
// WriteError, unless it is a *Broken, which means that the response has already begun.
func Serve(w http.ResponseWriter, r *http.Request, name string, b Bucket) error {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	query := r.URL.Query()
	if operation := unsupported(r, key); operation != "" {
		return Errorf(NotImplemented, "Tarn does not support %s: its S3 endpoint is read-only; load rows with tarn ingest", operation)
	}

	switch {
	case bucket == "" && key == "":
		return writeXML(w, bucketList{Owner: theOwner, Buckets: []bucketEntry{{name, stamp(time.Unix(0, 0))}}})
	case bucket != name:
		return Errorf(NoSuchBucket, "bucket %.80q does not exist: the only bucket is %q, and clients must use path-style addressing", bucket, name)
	case key != "":
		return serveObject(w, r, b, key)
	case r.Method == http.MethodHead:
		w.Header().Set("X-Amz-Bucket-Region", Region)
		return nil
	case query.Has("location"):
		return writeXML(w, location{Region: Region})
	case query.Has("versioning"):
		return writeXML(w, versioning{})
	}
	return serveList(w, r, name, b)
}

// subresources are the query parameters that select S3 operations which Tarn does not support.
var subresources = strings.Fields(`accelerate acl analytics attributes cors delete encryption intelligent-tiering inventory legal-hold lifecycle
	logging metrics notification object-lock ownershipControls partNumber policy policyStatus publicAccessBlock replication requestPayment
	restore retention select tagging torrent uploadId uploads versions website`)

// operations names the unsupported S3 operations, for error messages, where the name does not follow from method, target and
// subresource.
var operations = map[string]string{
	"POST Object uploads": "CreateMultipartUpload", "PUT Object partNumber": "UploadPart", "POST Object uploadId": "CompleteMultipartUpload",
	"DELETE Object uploadId": "AbortMultipartUpload", "GET Object uploadId": "ListParts", "GET Bucket uploads": "ListMultipartUploads",
	"POST Bucket delete": "DeleteObjects", "PUT Bucket ": "CreateBucket", "GET Bucket versions": "ListObjectVersions",
	"POST Object restore": "RestoreObject", "POST Object select": "SelectObjectContent",
}

// unsupported returns the name of a request's operation, or "" if Serve supports it.
func unsupported(r *http.Request, key string) string {
	target := "Object"
	if key == "" {
		target = "Bucket"
	}
	query := r.URL.Query()
	sub := ""
	for _, name := range subresources {
		if sub == "" && query.Has(name) {
			sub = name
		}
	}

	switch {
	case sub == "" && (r.Method == http.MethodGet || r.Method == http.MethodHead):
		return ""
	case sub == "" && r.Header.Get("X-Amz-Copy-Source") != "":
		return "CopyObject"
	}
	if name, known := operations[r.Method+" "+target+" "+sub]; known {
		return name
	}
	return capital(strings.ToLower(r.Method)) + target + capital(sub)
}

func capital(word string) string {
	first := min(1, len(word))
	return strings.ToUpper(word[:first]) + word[first:]
}

type owner struct{ ID, DisplayName string }

var theOwner = owner{"tarn", "tarn"}

type bucketEntry struct{ Name, CreationDate string }

type bucketList struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListAllMyBucketsResult"`
	Owner   owner
	Buckets []bucketEntry `xml:"Buckets>Bucket"`
}

type location struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
	Region  string   `xml:",chardata"`
}

type versioning struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ VersioningConfiguration"`
}

// stamp formats a time with whole seconds, to match Last-Modified.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05") + ".000Z" }

func writeXML(w http.ResponseWriter, v any) error {
	w.Header().Set("Content-Type", "application/xml")
	return encode(w, v)
}

// encode writes XML with quotes escaped as &quot;, as S3 does, because DuckDB and some other clients understand no other form.
func encode(w io.Writer, v any) error {
	text, err := xml.Marshal(v)
	if err == nil {
		_, _ = io.WriteString(w, xml.Header+strings.ReplaceAll(string(text), "&#34;", "&quot;")) // the client may have left
	}
	return err
}
