package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxFormBytes limits what is read of a form before its authentication. S3 allows 20 KB before the file.
const maxFormBytes = 32 << 10

var (
	errNoForm = errPrecondition.with("Condition",
		"Bucket POST must be of the enclosure-type multipart/form-data")
	errMalformedForm = newError("MalformedPOSTRequest", 400,
		"The body of your POST request is not well-formed multipart/form-data.")
	errFormTooLong = newError("MaxPostPreDataLengthExceededError", 400,
		"Your POST request fields preceding the upload file were too large.")
)

// form is the body of PostObject, read up to its file. As in S3, fields after the file are ignored.
type form struct {
	fields    map[string]string // by name in lower case
	file      io.Reader
	sizes     sizeRange // that the policy allows
	readBytes int64     // of the file
}

func readForm(w http.ResponseWriter, r *http.Request) (*form, error) {
	kind, parameters, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != "multipart/form-data" {
		return nil, errNoForm
	}

	in := &io.LimitedReader{R: &connection{body: r.Body, control: http.NewResponseController(w)}, N: maxFormBytes}
	f := &form{fields: map[string]string{}, sizes: anySize}
	if err := f.readFields(multipart.NewReader(in, parameters["boundary"])); err != nil {
		if in.N == 0 {
			return nil, errFormTooLong
		}
		return nil, formError(err)
	}
	in.N = math.MaxInt64

	if f.fields["key"] == "" {
		return nil, missingField("key")
	}
	return f, nil
}

func (f *form) readFields(parts *multipart.Reader) error {
	for {
		part, err := parts.NextRawPart()
		if err == io.EOF {
			return invalidArgument("file", "0", "POST requires exactly one file upload per request.")
		}
		if err != nil {
			return err
		}

		name := strings.ToLower(part.FormName())
		if name == "file" {
			f.file = part
			return f.expandFileName(part.FileName())
		}
		if _, isRepeated := f.fields[name]; isRepeated {
			return invalidArgument(shorten(name), "", "A field of a POST request must not be repeated.")
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return err
		}
		f.fields[name] = string(value)
	}
}

// expandFileName replaces ${filename} in all fields, so that the policy applies to the values that are stored.
func (f *form) expandFileName(path string) error {
	const variable = "${filename}"
	fileName := path[strings.LastIndexAny(path, `/\`)+1:]
	addedBytes := 0
	for name, value := range f.fields {
		addedBytes += strings.Count(value, variable) * len(fileName)
		if addedBytes > maxFormBytes {
			return errFormTooLong
		}
		f.fields[name] = strings.ReplaceAll(value, variable, fileName)
		if !utf8.ValidString(f.fields[name]) {
			return notText(shorten(name))
		}
	}
	return nil
}

// formError keeps the errors of the connection, and converts those of package multipart.
func formError(err error) error {
	if e, is := errors.AsType[*Error](err); is {
		return e
	}
	return errMalformedForm.hint("%.200v", err)
}

func missingField(name string) error {
	return invalidArgument(name, "", "Bucket POST must contain a field named '"+name+
		"'.  If it is specified, please check the order of the fields.")
}

// Read implements io.Reader for the file. It fails if the policy does not allow its size.
func (f *form) Read(p []byte) (int, error) {
	n, err := f.file.Read(p)
	f.readBytes += int64(n)
	switch {
	case f.readBytes > f.sizes.most:
		return 0, f.sizeError(errTooLarge, "MaxSizeAllowed", f.sizes.most)
	case err == io.EOF && f.readBytes < f.sizes.least:
		return 0, f.sizeError(errPartTooSmall, "MinSizeAllowed", f.sizes.least)
	case err != nil && err != io.EOF:
		return 0, formError(err)
	}
	return n, err
}

func (f *form) sizeError(e *Error, element string, limit int64) error {
	return e.with("ProposedSize", strconv.FormatInt(f.readBytes, 10), element, strconv.FormatInt(limit, 10))
}

// FormKey returns the key of a PostObject, or "".
func (q *Request) FormKey() string {
	if q.form == nil {
		return ""
	}
	return q.form.fields["key"]
}

// admitForm enforces the policy. The fields then replace the request's headers and parameters, which nobody has signed.
func (q *Request) admitForm() (err error) {
	if err := q.form.checkPolicy(q.bucket, q.Now); err != nil {
		return err
	}
	q.key = q.FormKey()
	q.query = nil
	q.header, err = q.form.headers()
	return err
}

// headers returns the headers of the PutObject that the form stands for.
func (f *form) headers() (http.Header, error) {
	h := http.Header{}
	for field, value := range f.fields {
		name := http.CanonicalHeaderKey(field)
		isHeader := strings.HasPrefix(field, "x-amz-") || strings.HasPrefix(field, "content-") ||
			strings.HasPrefix(field, "if-") || slices.Contains(storedHeaders, name)
		if !isHeader {
			continue
		}
		if !headerName.MatchString(name) {
			return nil, invalidArgument(shorten(field), "", "The name of the field is not a valid header name.")
		}
		h.Set(name, value)
	}

	if acl := f.fields["acl"]; acl != "" {
		h.Set(aclHeader, acl)
	}
	if text := f.fields["tagging"]; text != "" {
		var t tagging
		if err := xml.Unmarshal([]byte(text), &t); err != nil {
			return nil, errMalformedXML.hint("the field tagging: %.200v", err)
		}
		h.Set("X-Amz-Tagging", t.TagSet.Tags.header())
	}
	return h, nil
}

func (q *Request) openFormFile() (*body, error) {
	b := &body{in: q.form, size: -1}
	if err := b.expectMD5(q.header["Content-Md5"]); err != nil {
		return nil, err
	}
	return b, b.expectChecksum(q)
}

// postObject answers PostObject.
func (q *Request) postObject() error {
	etag, err := q.storeObject(q.openFormFile)
	if err != nil {
		return err
	}
	if target := q.redirectTarget(etag); target != "" {
		q.w.Header().Set("Location", target)
		q.w.WriteHeader(http.StatusSeeOther)
		return nil
	}

	q.w.Header().Set("Location", q.location())
	switch q.form.fields["success_action_status"] {
	case "200":
	case "201":
		d := newPlainDocument("PostResponse")
		d.text("Location", q.location())
		d.text("Bucket", q.bucket)
		d.text("Key", q.key)
		d.etag(etag)
		d.sendWith(q.w, http.StatusCreated)
	default:
		q.w.WriteHeader(http.StatusNoContent)
	}
	return nil
}

// redirectTarget returns the URL that a browser loads after its upload, or "". Like S3, it ignores an invalid URL.
func (q *Request) redirectTarget(etag string) string {
	target, err := url.Parse(cmp.Or(q.form.fields["success_action_redirect"], q.form.fields["redirect"]))
	if err != nil || (target.Scheme != "http" && target.Scheme != "https") {
		return ""
	}
	if target.RawQuery != "" {
		target.RawQuery += "&"
	}
	target.RawQuery += "bucket=" + q.bucket + "&key=" + escape(q.key, "") + "&etag=" + escape(quoted(etag), "")
	return target.String()
}
