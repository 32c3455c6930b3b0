package s3

import (
	"cmp"
	"encoding/xml"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
)

// Limits of tags, as in S3.
const (
	maxObjectTags = 10
	maxBucketTags = 50
	maxTagKey     = 128 // characters
	maxTagValue   = 256
)

var badRequest = Code{"BadRequest", 400}

type tag struct {
	strict
	Key, Value string
}

// tags is the repeated element Tag.
type tags repeated[tag]

// UnmarshalXML implements xml.Unmarshaler.
func (t *tags) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(*t) == maxBucketTags+1 { // enough for the error
		return d.Skip()
	}
	return (*repeated[tag])(t).UnmarshalXML(d, start)
}

type tagSet struct {
	strict
	Tags tags `xml:"Tag"`
}

type tagging struct {
	strict
	TagSet tagSet
}

func tagsOf(m map[string]string) (list tags) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		list = append(list, tag{Key: key, Value: m[key]})
	}
	return list
}

func (t tags) ofBucket() (map[string]string, error) {
	if len(t) > maxBucketTags {
		return nil, Errorf(badRequest, "Bucket tag count cannot be greater than %d", maxBucketTags)
	}
	return t.toMap()
}

func (t tags) ofObject() (map[string]string, error) {
	if len(t) > maxObjectTags {
		return nil, Errorf(badRequest, "Object tags cannot be greater than %d", maxObjectTags)
	}
	return t.toMap()
}

// toMap validates the tags. The result is not nil.
func (t tags) toMap() (map[string]string, error) {
	m := map[string]string{}
	for _, tag := range t {
		switch _, isTaken := m[tag.Key]; {
		case tag.Key == "" || !isTagText(tag.Key, maxTagKey):
			return nil, Errorf(InvalidTag, "The TagKey you have provided is invalid")
		case !isTagText(tag.Value, maxTagValue):
			return nil, Errorf(InvalidTag, "The TagValue you have provided is invalid")
		case isTaken:
			return nil, Errorf(InvalidTag, "Cannot provide multiple Tags with the same key")
		}
		m[tag.Key] = tag.Value
	}
	return m, nil
}

func isTagText(text string, longest int) bool {
	return utf8.RuneCountInString(text) <= longest && !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.N, unicode.Z) && !strings.ContainsRune("+-=._:/@", r)
	})
}

// header is the inverse of parseTagHeader.
func (t tags) header() string {
	pairs := url.Values{}
	for _, tag := range t {
		pairs.Add(tag.Key, tag.Value)
	}
	return pairs.Encode()
}

// parseTagHeader parses X-Amz-Tagging, which has the form of a URL's query.
func parseTagHeader(text string) (map[string]string, error) {
	if text == "" {
		return nil, nil
	}
	pairs, err := url.ParseQuery(text)
	var list tags
	for key, values := range pairs {
		if key != "" && len(values) == 1 {
			list = append(list, tag{Key: key, Value: values[0]})
		}
	}
	if err != nil || len(list) < len(pairs) {
		return nil, invalidArgument("X-Amz-Tagging", text, "The header 'x-amz-tagging' shall be encoded as UTF-8 "+
			"then URLEncoded URL query parameters without tag name duplicates.")
	}
	return list.ofObject()
}

func (q *Request) sendTags(m map[string]string) error {
	return q.sendXML("Tagging", tagging{TagSet: tagSet{Tags: tagsOf(m)}})
}

// getBucketTags answers GetBucketTagging.
func (q *Request) getBucketTags() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	if len(b.Options.Tags) == 0 {
		return errNoTags.with("BucketName", q.bucket)
	}
	return q.sendTags(b.Options.Tags)
}

// putBucketTags answers PutBucketTagging.
func (q *Request) putBucketTags() error {
	var req tagging
	readErr := q.readRequiredXML(&req)
	m, err := req.TagSet.Tags.ofBucket()
	if err := cmp.Or(readErr, err); err != nil {
		return err
	}
	return q.noContent(q.alterBucket(wire.BucketOptions{Tags: m}))
}

// deleteBucketTags answers DeleteBucketTagging.
func (q *Request) deleteBucketTags() error {
	return q.noContent(q.alterBucket(wire.BucketOptions{Tags: map[string]string{}}))
}

// getObjectTags answers GetObjectTagging.
func (q *Request) getObjectTags() error {
	r, err := q.head()
	if err != nil {
		return err
	}
	return q.sendTags(r.Object.Tags)
}

// putObjectTags answers PutObjectTagging.
func (q *Request) putObjectTags() error {
	var req tagging
	readErr := q.readRequiredXML(&req)
	m, err := req.TagSet.Tags.ofObject()
	if err := cmp.Or(readErr, err); err != nil {
		return err
	}
	return q.changeVersion(wire.ObjectChange{Op: wire.SetTags, Object: wire.Object{Tags: m}})
}

// deleteObjectTags answers DeleteObjectTagging.
func (q *Request) deleteObjectTags() error {
	return q.noContent(q.changeVersion(wire.ObjectChange{Op: wire.SetTags}))
}
