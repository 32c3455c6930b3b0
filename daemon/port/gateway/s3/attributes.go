package s3

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
)

const (
	metadataPrefix   = "X-Amz-Meta-"
	maxMetadataBytes = 2048 // of all names and values
	redirectHeader   = "X-Amz-Website-Redirect-Location"
)

// storedHeaders are returned with an object as they were written.
var storedHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Expires", redirectHeader,
}

// newObject returns the attributes that the headers give a new object.
func (q *Request) newObject() (o wire.Object, _ error) {
	o.Key = q.key
	o.ContentType = q.header.Get("Content-Type")
	if err := cmp.Or(q.readMetadata(&o), q.readStoredHeaders(&o), q.readLock(&o)); err != nil {
		return o, err
	}
	tags, err := parseTagHeader(q.header.Get("X-Amz-Tagging"))
	o.Tags = tags
	return o, err
}

func put(m *map[string]string, key, value string) {
	if *m == nil {
		*m = map[string]string{}
	}
	(*m)[key] = value
}

func notText(header string) error { return invalidArgument(header, "", "The value must be UTF-8.") }

func (q *Request) readMetadata(o *wire.Object) error {
	size := 0
	for header, values := range q.header {
		name, isMetadata := strings.CutPrefix(header, metadataPrefix)
		if !isMetadata {
			continue
		}
		value := strings.Join(values, ",")
		if !utf8.ValidString(value) {
			return notText(header)
		}
		size += len(name) + len(value)
		put(&o.Metadata, strings.ToLower(name), value)
	}
	if size > maxMetadataBytes {
		return errMetadataTooLarge.with("Size", strconv.Itoa(size), "MaxSizeAllowed", strconv.Itoa(maxMetadataBytes))
	}
	return nil
}

func (q *Request) readStoredHeaders(o *wire.Object) error {
	if !utf8.ValidString(o.ContentType) {
		return notText("Content-Type")
	}
	for _, name := range storedHeaders {
		value := strings.Join(q.header[name], ",")
		if name == "Content-Encoding" && value != "" {
			codings := slices.DeleteFunc(strings.Split(value, ","), func(coding string) bool {
				return strings.TrimSpace(coding) == "aws-chunked"
			})
			value = strings.TrimSpace(strings.Join(codings, ","))
		}

		switch {
		case value == "":
		case !utf8.ValidString(value):
			return notText(name)
		case name == redirectHeader && value[0] != '/' && !strings.HasPrefix(value, "http://") &&
			!strings.HasPrefix(value, "https://"):
			return errRedirect
		default:
			put(&o.Headers, name, value)
		}
	}
	return nil
}

// setAttributes is the inverse of newObject, and adds the object's storage class.
func setAttributes(h http.Header, o *wire.Object) {
	optional := func(name, value string) {
		if value != "" {
			h.Set(name, value)
		}
	}
	h.Set("Content-Type", cmp.Or(o.ContentType, "binary/octet-stream"))
	for _, name := range storedHeaders {
		optional(name, o.Headers[name])
	}
	for name, value := range o.Metadata {
		h["x-amz-meta-"+name] = []string{value} // clients keep the case of the name
	}
	if len(o.Tags) > 0 {
		h.Set("X-Amz-Tagging-Count", strconv.Itoa(len(o.Tags)))
	}

	optional(holdHeader, o.LegalHold)
	if o.Retention.Mode != "" {
		h.Set(modeHeader, o.Retention.Mode)
		h.Set(untilHeader, o.Retention.Until.UTC().Format(time.RFC3339Nano))
	}

	h.Set("X-Amz-Storage-Class", storageClass(o))
	if o.IsRestoring {
		h.Set("X-Amz-Restore", `ongoing-request="true"`)
	} else if !o.RestoredUntil.IsZero() {
		h.Set("X-Amz-Restore",
			`ongoing-request="false", expiry-date=`+quoted(o.RestoredUntil.UTC().Format(http.TimeFormat)))
	}
}
