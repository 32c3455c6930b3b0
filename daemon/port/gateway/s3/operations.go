package s3

import (
	"slices"
	"strings"
)

// operation is a supported S3 operation.
type operation struct {
	name  string
	serve func(*Request) error
	// parameters, and headers in canonical form; the headers of metadata are one entry, metadataPrefix
	accepts      []string
	isForFiles   bool // it works on naming.TablesBucket
	isForUploads bool // it works on the keys of that bucket for which Bucket.IsUpload is true
}

func newOperation(name string, serve func(*Request) error, accepts ...string) *operation {
	return &operation{name: name, serve: serve, accepts: strings.Fields(strings.Join(accepts, " "))}
}

func (o *operation) alsoForUploads() *operation {
	o.isForUploads = true
	return o
}

func (o *operation) readsBody() bool { return slices.Contains(o.accepts, "X-Amz-Trailer") }

func (o *operation) alsoForFiles() *operation {
	o.isForFiles = true
	return o
}

const (
	amzPrefix    = "X-Amz-"
	copyHeader   = "X-Amz-Copy-Source"
	bypassHeader = "X-Amz-Bypass-Governance-Retention"
)

// responseOverrides are the parameters that replace a header of an object.
var responseOverrides = strings.Fields(`
	response-cache-control response-content-disposition response-content-encoding response-content-language
	response-content-type response-expires`)

// Parameters and headers that several operations accept.
var (
	// The last four mean nothing to Tarn: SDKs name themselves, and offer to pay and to receive an MD5 after the
	// content.
	ofAnyRequest = strings.Fields(checksumHeaders() + `
		X-Amz-Sdk-Checksum-Algorithm X-Amz-Algorithm X-Amz-Content-Sha256 X-Amz-Credential X-Amz-Date X-Amz-Expires
		X-Amz-Security-Token X-Amz-Signature X-Amz-Signedheaders X-Amz-Expected-Bucket-Owner X-Amz-Checksum-Mode
		X-Amz-Api-Version X-Amz-User-Agent X-Amz-Request-Payer X-Amz-Te`)

	ofBody    = "X-Amz-Decoded-Content-Length X-Amz-Trailer X-Amz-Checksum-Algorithm"
	ofListing = "prefix delimiter encoding-type X-Amz-Optional-Object-Attributes"
	ofRead    = "versionId If-Match If-None-Match If-Modified-Since If-Unmodified-Since"
	ofGet     = ofRead + " If-Range partNumber X-Amz-Tagging-Directive " + strings.Join(responseOverrides, " ")
	ofWrite   = "If-Match If-None-Match"
	ofObject  = metadataPrefix + `
		X-Amz-Acl X-Amz-Storage-Class X-Amz-Tagging X-Amz-Website-Redirect-Location X-Amz-Object-Lock-Mode
		X-Amz-Object-Lock-Retain-Until-Date X-Amz-Object-Lock-Legal-Hold`
	ofCopy = `
		X-Amz-Copy-Source X-Amz-Copy-Source-If-Match X-Amz-Copy-Source-If-None-Match X-Amz-Copy-Source-If-Modified-Since
		X-Amz-Copy-Source-If-Unmodified-Since X-Amz-Source-Expected-Bucket-Owner`
)

// operations has the operations by method, target and subresource. "copy" stands for the header X-Amz-Copy-Source.
// constant.go adds more.
var operations = map[string]*operation{
	"GET Service": newOperation("ListBuckets", (*Request).listBuckets,
		"prefix max-buckets continuation-token bucket-region"),

	"PUT Bucket": newOperation("CreateBucket", (*Request).createBucket, ofBody,
		"X-Amz-Acl X-Amz-Object-Ownership X-Amz-Bucket-Object-Lock-Enabled"),
	"DELETE Bucket":         newOperation("DeleteBucket", (*Request).deleteBucket),
	"HEAD Bucket":           newOperation("HeadBucket", (*Request).headBucket).alsoForFiles(),
	"GET Bucket location":   newOperation("GetBucketLocation", (*Request).getLocation).alsoForFiles(),
	"GET Bucket versioning": newOperation("GetBucketVersioning", (*Request).getVersioning).alsoForFiles(),
	"PUT Bucket versioning": newOperation("PutBucketVersioning", (*Request).putVersioning, ofBody),
	"GET Bucket tagging":    newOperation("GetBucketTagging", (*Request).getBucketTags).alsoForFiles(),
	"PUT Bucket tagging":    newOperation("PutBucketTagging", (*Request).putBucketTags, ofBody),
	"DELETE Bucket tagging": newOperation("DeleteBucketTagging", (*Request).deleteBucketTags),
	"GET Bucket object-lock": newOperation("GetObjectLockConfiguration", (*Request).getLockConfiguration).
		alsoForFiles(),
	"PUT Bucket object-lock": newOperation("PutObjectLockConfiguration", (*Request).putLockConfiguration, ofBody),

	"GET Bucket cors":    newOperation("GetBucketCors", (*Request).getCORS).alsoForFiles(),
	"PUT Bucket cors":    newOperation("PutBucketCors", (*Request).putCORS, ofBody),
	"DELETE Bucket cors": newOperation("DeleteBucketCors", (*Request).deleteCORS),
	"POST Bucket":        newOperation("PostObject", (*Request).postObject, ofBody, ofObject),

	"GET Bucket acl":          newOperation("GetBucketAcl", (*Request).getACL).alsoForFiles(),
	"GET Object acl":          newOperation("GetObjectAcl", (*Request).getACL, "versionId").alsoForFiles(),
	"PUT Bucket acl":          newOperation("PutBucketAcl", (*Request).putACL, ofBody),
	"PUT Object acl":          newOperation("PutObjectAcl", (*Request).putACL, ofBody, "versionId"),
	"GET Bucket policyStatus": newOperation("GetBucketPolicyStatus", (*Request).getPolicyStatus).alsoForFiles(),

	"GET Bucket lifecycle":    newOperation("GetBucketLifecycleConfiguration", (*Request).getLifecycle).alsoForFiles(),
	"PUT Bucket lifecycle":    newOperation("PutBucketLifecycleConfiguration", (*Request).putLifecycle, ofBody),
	"DELETE Bucket lifecycle": newOperation("DeleteBucketLifecycle", (*Request).deleteLifecycle),
	"POST Object restore":     newOperation("RestoreObject", (*Request).restoreObject, ofBody, "versionId"),

	"GET Bucket": newOperation("ListObjects", (*Request).listObjects, ofListing, "max-keys marker").
		alsoForFiles(),
	"GET Bucket list-type": newOperation("ListObjectsV2", (*Request).listObjectsV2, ofListing,
		"max-keys start-after continuation-token fetch-owner").alsoForFiles(),
	"GET Bucket versions": newOperation("ListObjectVersions", (*Request).listVersions, ofListing,
		"max-keys key-marker version-id-marker"),
	"GET Bucket uploads": newOperation("ListMultipartUploads", (*Request).listUploads, ofListing,
		"max-uploads key-marker upload-id-marker"),

	"GET Object":  newOperation("GetObject", (*Request).getObject, ofGet).alsoForFiles(),
	"HEAD Object": newOperation("HeadObject", (*Request).getObject, ofGet).alsoForFiles(),
	"GET Object attributes": newOperation("GetObjectAttributes", (*Request).getAttributes, ofRead,
		"X-Amz-Object-Attributes X-Amz-Max-Parts X-Amz-Part-Number-Marker").alsoForFiles(),
	"PUT Object": newOperation("PutObject", (*Request).putObject, ofBody, ofObject, ofWrite).
		alsoForUploads(),
	"PUT Object copy": newOperation("CopyObject", (*Request).copyObject, ofCopy, ofObject, ofWrite,
		"X-Amz-Checksum-Algorithm X-Amz-Metadata-Directive X-Amz-Tagging-Directive"),
	"DELETE Object": newOperation("DeleteObject", (*Request).deleteObject, bypassHeader,
		"versionId If-Match X-Amz-If-Match-Size X-Amz-If-Match-Last-Modified-Time").alsoForUploads(),
	"POST Bucket delete": newOperation("DeleteObjects", (*Request).deleteObjects, ofBody, bypassHeader).
		alsoForUploads(),

	"GET Object tagging":    newOperation("GetObjectTagging", (*Request).getObjectTags, "versionId").alsoForFiles(),
	"PUT Object tagging":    newOperation("PutObjectTagging", (*Request).putObjectTags, ofBody, "versionId"),
	"DELETE Object tagging": newOperation("DeleteObjectTagging", (*Request).deleteObjectTags, "versionId"),
	"GET Object retention":  newOperation("GetObjectRetention", (*Request).getRetention, "versionId"),
	"PUT Object retention": newOperation(
		"PutObjectRetention", (*Request).putRetention, ofBody, bypassHeader, "versionId",
	),
	"GET Object legal-hold": newOperation("GetObjectLegalHold", (*Request).getLegalHold, "versionId"),
	"PUT Object legal-hold": newOperation("PutObjectLegalHold", (*Request).putLegalHold, ofBody, "versionId"),

	"POST Object uploads": newOperation("CreateMultipartUpload", (*Request).createUpload, ofObject,
		"X-Amz-Checksum-Algorithm X-Amz-Checksum-Type").alsoForUploads(),
	"PUT Object uploadId": newOperation("UploadPart", (*Request).uploadPart, ofBody,
		"partNumber X-Amz-Checksum-Type").alsoForUploads(),
	"PUT Object uploadId copy": newOperation("UploadPartCopy", (*Request).copyPart, ofCopy,
		"partNumber X-Amz-Copy-Source-Range"),
	"GET Object uploadId": newOperation("ListParts", (*Request).listParts,
		"max-parts part-number-marker encoding-type").alsoForUploads(),
	"DELETE Object uploadId": newOperation("AbortMultipartUpload", (*Request).abortUpload,
		"X-Amz-If-Match-Initiated-Time").alsoForUploads(),
	"POST Object uploadId": newOperation("CompleteMultipartUpload", (*Request).completeUpload, ofBody, ofWrite,
		"X-Amz-Checksum-Type X-Amz-Mp-Object-Size").alsoForUploads(),
}

// subresources are the parameters that select an operation, supported or not.
var subresources = strings.Fields(`
	abac accelerate acl analytics annotation attributes cors default-storage-class delete encryption
	intelligent-tiering inventory legal-hold lifecycle list-type location logging metadataAnnotationTable
	metadataConfiguration metadataInventoryTable metadataJournalTable metadataTable metrics notification object-lock
	ownershipControls part policy policyStatus publicAccessBlock renameObject replication requestPayment restore
	retention select session tagging torrent uploadId uploads versioning versions website`)

// selectsResource reports whether a parameter changes what a request reads or writes, so that it cannot be ignored.
func selectsResource(name string) bool {
	return name == "versionId" || name == "partNumber" || slices.Contains(subresources, name)
}

// irregular names the unsupported operations whose name does not follow from method, target and subresource.
var irregular = map[string]string{
	"POST Object select":      "SelectObjectContent",
	"PUT Object renameObject": "RenameObject",
	"GET Bucket session":      "CreateSession",
}

const useGrants = "use SQL privileges instead: GRANT SELECT ON photos.objects TO ana; " +
	"or, for anonymous reads: tarn bucket publish photos/PREFIX"

// alternatives has Tarn's way for some unsupported subresources and headers.
var alternatives = map[string]string{
	"acl":                    useGrants,
	"policy":                 useGrants,
	"ownershipControls":      useGrants,
	"publicAccessBlock":      useGrants,
	"X-Amz-Acl":              useGrants,
	"X-Amz-Object-Ownership": useGrants,
	"notification":           "use a webhook on the bucket's table",
	"select":                 "use SELECT … FROM 's3://bucket/key'",
	"X-Amz-Storage-Class":    "storage classes apply to whole buckets: use a lifecycle rule with a transition",
}

// harmless has the values of headers that ask for nothing but what Tarn does anyway.
var harmless = map[string][]string{
	"X-Amz-Acl":              {"", "private", "bucket-owner-full-control"},
	"X-Amz-Object-Ownership": {"", "BucketOwnerEnforced"},
	"X-Amz-Storage-Class":    {"", "STANDARD"},
}

// unsupported refuses an operation, a parameter or a header by name. topic is a key of alternatives.
func unsupported(what, topic string) error {
	if instead := alternatives[topic]; instead != "" {
		what += "; " + instead
	}
	return Errorf(NotImplemented, "Tarn does not support %s", what)
}

// route returns the request's operation.
func (q *Request) route() (*operation, error) {
	target := q.target()
	sub := q.subresource()
	route := q.http.Method + " " + target
	if sub != "" {
		route += " " + sub
	}
	op := operations[route]
	if err := q.checkRoute(route); err != nil {
		return nil, err
	}
	if source := q.header.Get(copyHeader); source != "" || q.query.Has("x-amz-copy-source") {
		op = operations[route+" copy"]
		if op == nil {
			return nil, invalidArgument(copyHeader, source,
				"You can only specify a copy source header for copy requests.")
		}
	}

	switch name := irregular[route]; {
	case op != nil:
		return op, q.checkParameters(op, sub)
	case name != "":
		return nil, unsupported(name, sub)
	case sub == "":
		return nil, errMethodNotAllowed.with("Method", q.http.Method, "ResourceType", strings.ToUpper(target))
	}
	return nil, unsupported(operationName(q.http.Method, target, sub), sub)
}

func operationName(method, target, sub string) string {
	return capital(strings.ToLower(method)) + target + capital(sub)
}

func (q *Request) target() string {
	switch {
	case q.key != "":
		return "Object"
	case q.bucket != "":
		return "Bucket"
	}
	return "Service"
}

func (q *Request) subresource() (first string) {
	for name := range q.query {
		if (first == "" || name < first) && slices.Contains(subresources, name) {
			first = name
		}
	}
	return first
}

// checkRoute rejects the combinations for which S3 has a special error.
func (q *Request) checkRoute(route string) error {
	switch {
	case route == "GET Object uploads":
		return Errorf(InvalidRequest, "Key is not expected for the GET method ?uploads subresource")
	case route == "GET Object versions":
		return Errorf(InvalidRequest, "There is no such thing as the ?versions sub-resource for a key")
	case route == "PUT Object" && q.query.Has("partNumber"):
		return invalidArgument("partNumber", "partNumber", "This operation does not accept partNumber without uploadId")
	case route == "PUT Object uploadId" && !q.query.Has("partNumber"):
		return errMethodNotAllowed.with("Method", q.http.Method, "ResourceType", "UPLOAD")
	case q.bucket == "" && q.key != "":
		return errInvalidURI.hint("the path must begin with a bucket")
	}
	return nil
}

// checkParameters rejects the subresources that an operation would ignore. Like S3, it ignores other parameters.
func (q *Request) checkParameters(op *operation, sub string) error {
	for name := range q.query {
		if name != sub && selectsResource(name) && !slices.Contains(op.accepts, name) {
			return unsupported("the parameter "+shorten(name)+" in "+op.name, name)
		}
	}
	return nil
}

// checkHeaders rejects the headers of S3, and the conditions, that the operation would otherwise ignore.
func (q *Request) checkHeaders() error {
	for name, values := range q.header {
		isRelevant := strings.HasPrefix(name, amzPrefix) || strings.HasPrefix(name, "If-") || name == "Content-Range"
		kind := name
		if strings.HasPrefix(name, metadataPrefix) {
			kind = metadataPrefix
		}

		switch allowed := harmless[name]; {
		case !isRelevant:
		case strings.HasSuffix(name, "-Expected-Bucket-Owner") && values[0] != account:
			return errAccessDenied.hint("the owner of all buckets is %q", account)
		case name == aclHeader && values[0] == publicRead:
			if err := q.checkIsPublic(); err != nil {
				return err
			}
		case allowed != nil && !slices.Contains(allowed, values[0]):
			return unsupported(strings.ToLower(name)+": "+shorten(values[0]), name)
		case allowed == nil && !slices.Contains(ofAnyRequest, name) && !slices.Contains(q.op.accepts, kind):
			return unsupported("the header "+shorten(strings.ToLower(name))+" in "+q.op.name, name)
		}
	}
	return nil
}

func capital(word string) string {
	first := min(1, len(word))
	return strings.ToUpper(word[:first]) + word[first:]
}

// shorten limits a client's text for a message.
func shorten(text string) string { return strings.ToValidUTF8(text[:min(len(text), 80)], "") }
