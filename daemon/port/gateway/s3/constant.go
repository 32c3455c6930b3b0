package s3

import (
	"encoding/xml"
	"regexp"

	"github.com/tarnlake/tarn/api/wire"
)

// Tools read settings of S3 that Tarn lacks, and reset them. They get the answers of a bucket in which nobody has
// configured the setting. A request succeeds if it asks for that state, and is refused otherwise.

// absentSettings has the error for reading each subresource that does not exist until it is configured.
var absentSettings = map[string]*Error{
	"encryption": newError("ServerSideEncryptionConfigurationNotFoundError", 404,
		"The server side encryption configuration was not found"),
	"policy": newError("NoSuchBucketPolicy", 404, "The bucket policy does not exist"),
	"publicAccessBlock": newError("NoSuchPublicAccessBlockConfiguration", 404,
		"The public access block configuration was not found"),
	"replication": newError("ReplicationConfigurationNotFoundError", 404,
		"The replication configuration was not found"),
	"website": newError("NoSuchWebsiteConfiguration", 404,
		"The specified bucket does not have a website configuration"),
}

// fixedSetting is a subresource with a constant value.
type fixedSetting struct {
	root    string // element
	value   string // the XML within it
	synonym string // another value that may be written
}

var fixedSettings = map[string]fixedSetting{
	"abac":         {root: "AbacStatus", value: "<Status>Disabled</Status>"},
	"accelerate":   {root: "AccelerateConfiguration", synonym: "<Status>Suspended</Status>"},
	"logging":      {root: "BucketLoggingStatus"},
	"notification": {root: "NotificationConfiguration"},
	"ownershipControls": {
		root:  "OwnershipControls",
		value: "<Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>",
	},
	"requestPayment": {root: "RequestPaymentConfiguration", value: "<Payer>BucketOwner</Payer>"},
}

// emptyLists has the root element of each subresource that is a list of configurations with ids.
var emptyLists = map[string]string{
	"analytics":           "ListBucketAnalyticsConfigurationResult",
	"intelligent-tiering": "ListBucketIntelligentTieringConfigurationsOutput",
	"inventory":           "ListInventoryConfigurationsResult",
	"metrics":             "ListMetricsConfigurationsResult",
}

var errNoConfiguration = newError("NoSuchConfiguration", 404, "The specified configuration does not exist.")

func init() {
	add := func(method, sub string, serve func(*Request) error, accepts ...string) {
		op := newOperation(operationName(method, "Bucket", sub), serve, accepts...)
		op.isForFiles = method == "GET"
		operations[method+" Bucket "+sub] = op
	}
	for sub := range absentSettings {
		add("GET", sub, (*Request).getAbsentSetting)
		add("DELETE", sub, (*Request).deleteAbsentSetting)
	}
	for sub, setting := range fixedSettings {
		add("GET", sub, setting.get)
		add("PUT", sub, setting.put, ofBody, "X-Amz-Skip-Destination-Validation")
	}
	for sub := range emptyLists {
		add("GET", sub, (*Request).getEmptyList)
	}
}

func (q *Request) getAbsentSetting() error {
	if _, err := q.describeBucket(); err != nil {
		return err
	}
	return absentSettings[q.subresource()].with("BucketName", q.bucket)
}

func (q *Request) deleteAbsentSetting() error {
	b, err := q.describeOwnBucket()
	if err != nil {
		return err
	}
	if q.subresource() == "policy" && len(b.Public) > 0 { // as in "mc anonymous set none"
		return q.errStaysPublic()
	}
	return q.noContent(nil)
}

// describeOwnBucket is describeBucket for a change that has no effect, so that no node authorizes it.
func (q *Request) describeOwnBucket() (wire.Bucket, error) {
	b, err := q.describeBucket()
	if err == nil && !b.IsOwn {
		return b, errAccessDenied.hint("%s needs the ownership of the bucket", q.op.name)
	}
	return b, err
}

func (q *Request) getEmptyList() error {
	if _, err := q.describeBucket(); err != nil {
		return err
	}
	if q.query.Has("id") {
		return errNoConfiguration
	}
	d := newDocument(emptyLists[q.subresource()])
	d.flag("IsTruncated", false)
	return d.send(q.w)
}

// rawElement is an element whose content is not decoded.
type rawElement struct {
	XMLName xml.Name
	Content string `xml:",innerxml"`
}

func (s fixedSetting) get(q *Request) error {
	if _, err := q.describeBucket(); err != nil {
		return err
	}
	return q.sendXML(s.root, rawElement{Content: s.value})
}

var spaceAndNamespaces = regexp.MustCompile(`\s+|xmlns="[^"]*"`)

func (s fixedSetting) put(q *Request) error {
	if _, err := q.describeOwnBucket(); err != nil {
		return err
	}
	var req rawElement
	if err := q.readRequiredXML(&req); err != nil {
		return err
	}
	if req.XMLName.Local != s.root {
		return errMalformedXML.hint("the root element is %s", s.root)
	}

	value := spaceAndNamespaces.ReplaceAllString(req.Content, "")
	isUnchanged := value == s.value || (value != "" && value == s.synonym)
	if !isUnchanged {
		return unsupported(q.op.name+" with other than the default value", q.subresource())
	}
	return nil
}
