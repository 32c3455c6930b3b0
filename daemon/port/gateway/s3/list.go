package s3

import (
	"cmp"
	"encoding/base64"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
)

// listing is the response of a listing.
type listing struct {
	*document
	isEscaped bool // encoding-type=url

	// hasMetadata is MinIO's extension metadata=true: user metadata, and times in milliseconds. Without them, a
	// repeated "mc mirror --preserve" takes some copies for older than their originals.
	hasMetadata bool
}

// newListing begins a listing, whose element bucketElement names the bucket.
func (q *Request) newListing(root, bucketElement string) (listing, error) {
	encoding := q.query.Get("encoding-type")
	if encoding != "" && encoding != "url" {
		return listing{}, invalidArgument("encoding-type", encoding, "Invalid Encoding Method specified in Request")
	}
	l := listing{newDocument(root), encoding != "", q.query.Get("metadata") == "true"}
	l.text(bucketElement, q.bucket)
	l.optional("EncodingType", encoding)
	return l, nil
}

func (l listing) encoded(key string) string {
	if l.isEscaped {
		return escape(key, "/")
	}
	return key
}

// keyListing describes one of the four listings of keys.
type keyListing struct {
	root, bucket   string // elements
	limit, maximum string // the parameter for the size of a page, and its element
	of, after      string // of wire.ListObjects
	afterID        *int64
	isStartAfter   bool // after is a plain key, and no marker of an earlier page
}

// list reads a page, and returns it with a response that has the elements which all listings share.
func (q *Request) list(k keyListing) (l listing, page wire.ObjectList, err error) {
	req := wire.ListObjects{
		Bucket:    q.bucket,
		Of:        k.of,
		Prefix:    q.query.Get("prefix"),
		Delimiter: q.query.Get("delimiter"),
		After:     k.after,
		AfterID:   k.afterID,
	}
	req.Limit, err = count(k.limit, q.query.Get(k.limit), wire.MaxListed)
	if err == nil {
		l, err = q.newListing(k.root, k.bucket)
	}
	switch {
	case err != nil:
	case q.bucket == naming.TablesBucket:
		page, err = q.listFiles(req, !k.isStartAfter)
	default:
		req.WithMetadata = l.hasMetadata
		page, err = ask(q, wire.ActionListObjects, req)
	}
	if err != nil {
		return l, page, err
	}

	const entryBytes = 450 // with a key of usual length
	buffer := transport.Buffers().Get((1 + len(page.Objects)) * entryBytes)
	l.bytes = append((*buffer)[:0], l.bytes...)
	l.text("Prefix", l.encoded(req.Prefix))
	l.optional("Delimiter", l.encoded(req.Delimiter))
	l.number(k.maximum, int64(req.Limit))
	l.flag("IsTruncated", page.IsTruncated)
	return l, page, nil
}

// finish adds the common prefixes, and sends the listing.
func (l listing) finish(q *Request, page wire.ObjectList) error {
	defer transport.Buffers().Put(&l.bytes)
	for _, prefix := range page.Prefixes {
		l.open("CommonPrefixes")
		l.text("Prefix", l.encoded(prefix))
		l.close("CommonPrefixes")
	}
	return l.send(q.w)
}

// object adds the elements that objects and versions share.
func (l listing) object(o *wire.Object, withOwner bool) {
	l.text("Key", l.encoded(o.Key))
	if l.hasMetadata {
		l.text("LastModified", o.Modified.UTC().Format("2006-01-02T15:04:05.000Z"))
		l.userMetadata(o.Metadata)
	} else {
		l.time("LastModified", o.Modified)
	}
	if !o.IsDeleteMarker {
		l.etag(o.ETag)
		l.optional("ChecksumAlgorithm", o.Checksum.Algorithm)
		l.optional("ChecksumType", o.Checksum.Type)
		l.number("Size", o.Size)
		l.text("StorageClass", storageClass(o))
	}
	if withOwner {
		l.owner("Owner", account, account)
	}
}

var elementName = regexp.MustCompile(`^[\w.-]+$`)

// userMetadata omits the names that an XML element cannot have.
func (l listing) userMetadata(metadata map[string]string) {
	l.open("UserMetadata")
	for _, name := range slices.Sorted(maps.Keys(metadata)) {
		if elementName.MatchString(name) {
			l.text(http.CanonicalHeaderKey(metadataPrefix+name), strings.Map(printable, metadata[name]))
		}
	}
	l.close("UserMetadata")
}

func (l listing) contents(page wire.ObjectList, withOwner bool) {
	for i := range page.Objects {
		l.open("Contents")
		l.object(&page.Objects[i], withOwner)
		l.close("Contents")
	}
}

// listObjects answers ListObjects.
func (q *Request) listObjects() error {
	marker := q.query.Get("marker")
	l, page, err := q.list(keyListing{
		root:    "ListBucketResult",
		bucket:  "Name",
		limit:   "max-keys",
		maximum: "MaxKeys",
		after:   marker,
	})
	if err != nil {
		return err
	}
	l.text("Marker", l.encoded(marker))
	if page.IsTruncated {
		l.text("NextMarker", l.encoded(page.After))
	}
	l.contents(page, true)
	return l.finish(q, page)
}

// listObjectsV2 answers ListObjectsV2.
func (q *Request) listObjectsV2() error {
	if version := q.query.Get("list-type"); version != "2" {
		return invalidArgument("list-type", version, "Invalid List Type specified in Request")
	}
	start := q.query.Get("start-after")
	token := q.query.Get("continuation-token")
	marker, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || !utf8.Valid(marker) {
		return invalidArgument("continuation-token", token, "The continuation token provided is incorrect")
	}
	l, page, err := q.list(keyListing{
		root:         "ListBucketResult",
		bucket:       "Name",
		limit:        "max-keys",
		maximum:      "MaxKeys",
		after:        cmp.Or(string(marker), start),
		isStartAfter: token == "",
	})
	if err != nil {
		return err
	}

	l.number("KeyCount", int64(len(page.Objects)+len(page.Prefixes)))
	l.optional("StartAfter", l.encoded(start))
	l.optional("ContinuationToken", token)
	if page.IsTruncated {
		l.text("NextContinuationToken", base64.RawURLEncoding.EncodeToString([]byte(page.After)))
	}
	l.contents(page, strings.EqualFold(q.query.Get("fetch-owner"), "true"))
	return l.finish(q, page)
}

// markers adds the markers of a listing of versions or uploads. id is "VersionId" or "UploadId".
func (l listing) markers(page wire.ObjectList, id, keyMarker, idMarker string) {
	l.text("KeyMarker", l.encoded(keyMarker))
	l.text(id+"Marker", idMarker)
	if page.IsTruncated {
		l.text("NextKeyMarker", l.encoded(page.After))
	}
	if page.IsTruncated && page.AfterID != nil {
		l.text("Next"+id+"Marker", versionID(*page.AfterID))
	}
}

// listVersions answers ListObjectVersions.
func (q *Request) listVersions() error {
	key := q.query.Get("key-marker")
	id := q.query.Get("version-id-marker")
	version, err := parseVersion(id)
	if err != nil || (version != nil && (key == "" || *version == unknownID)) {
		return invalidArgument("version-id-marker", id,
			"A version-id marker must be a version id, and needs a key marker.")
	}
	l, page, err := q.list(keyListing{
		root:    "ListVersionsResult",
		bucket:  "Name",
		limit:   "max-keys",
		maximum: "MaxKeys",
		of:      wire.ListVersions,
		after:   key,
		afterID: version,
	})
	if err != nil {
		return err
	}

	l.markers(page, "VersionId", key, id)
	for _, o := range page.Objects {
		element := "Version"
		if o.IsDeleteMarker {
			element = "DeleteMarker"
		}
		l.open(element)
		l.object(&o, true)
		l.text("VersionId", versionID(o.Version))
		l.flag("IsLatest", o.IsLatest)
		l.close(element)
	}
	return l.finish(q, page)
}

// listUploads answers ListMultipartUploads.
func (q *Request) listUploads() error {
	key := q.query.Get("key-marker")
	id := q.query.Get("upload-id-marker")
	k := keyListing{
		root:    "ListMultipartUploadsResult",
		bucket:  "Bucket",
		limit:   "max-uploads",
		maximum: "MaxUploads",
		of:      wire.ListUploads,
		after:   key,
	}
	if key != "" && id != "" {
		k.afterID = new(parseID(id))
		if *k.afterID == unknownID {
			return invalidArgument("upload-id-marker", id, "Invalid uploadId marker")
		}
	}
	l, page, err := q.list(k)
	if err != nil {
		return err
	}

	l.markers(page, "UploadId", key, id)
	for _, o := range page.Objects {
		l.open("Upload")
		l.upload(&o)
		l.time("Initiated", o.Modified)
		l.close("Upload")
	}
	return l.finish(q, page)
}

// upload adds the elements that describe a multipart upload.
func (l listing) upload(o *wire.Object) {
	l.text("Key", l.encoded(o.Key))
	l.number("UploadId", o.Sequence)
	l.owner("Initiator", account, account)
	l.owner("Owner", account, account)
	l.text("StorageClass", storageClass(o))
	l.optional("ChecksumAlgorithm", o.Checksum.Algorithm)
	l.optional("ChecksumType", o.Checksum.Type)
}
