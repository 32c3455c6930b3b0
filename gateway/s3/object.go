package s3

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// A client must accept writeBytes within writeTime, because the bytes stay in memory until then.
const (
	writeBytes = 1 << 20
	writeTime  = 5 * time.Minute
)

// serveObject answers GetObject and HeadObject.
func serveObject(w http.ResponseWriter, r *http.Request, b Bucket, key string) error {
	query := r.URL.Query()
	if id := query.Get("versionId"); id != "" && id != "null" {
		return Errorf(InvalidArgument, "objects have no versions; older versions of a table are below TABLE@VERSION/")
	}
	o, err := b.Open(r.Context(), key)
	if err != nil {
		return err
	}

	switch o.precondition(r.Header) {
	case http.StatusPreconditionFailed:
		return Errorf(PreconditionFailed, "at least one of the preconditions does not hold")
	case http.StatusNotModified:
		o.describe(w.Header())
		w.WriteHeader(http.StatusNotModified)
		return nil
	}

	from, end, partial := o.rangeOf(r.Header)
	if partial && from >= end {
		w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", o.Size))
		return Errorf(InvalidRange, "the range %.80q is not within the %d bytes of the object", r.Header.Get("Range"), o.Size)
	}

	var first []byte // read before the status is sent, so that most errors get a proper error response
	if r.Method == http.MethodGet && from < end {
		first, err = o.BytesAt(r.Context(), from, int(min(end-from, writeBytes)))
		if err != nil {
			return err
		}
	}

	h := w.Header()
	o.describe(h)
	h.Set("Content-Type", o.Type)
	h.Set("Content-Length", strconv.FormatInt(end-from, 10))
	if name := query.Get("response-content-disposition"); name != "" {
		h.Set("Content-Disposition", name)
	}
	if partial {
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, end-1, o.Size))
		w.WriteHeader(http.StatusPartialContent)
	}
	return o.send(w, r, first, from, end)
}

// send writes the object's bytes [off, end) to the response; next holds the first bytes, which are already read.
func (o *Object) send(w http.ResponseWriter, r *http.Request, next []byte, off, end int64) (err error) {
	control := http.NewResponseController(w)
	for len(next) > 0 {
		_ = control.SetWriteDeadline(time.Now().Add(writeTime)) // test recorders have no deadlines
		_, err = w.Write(next)
		off += int64(len(next))
		if err != nil || off == end {
			return nil // a client may disconnect at any time
		}
		next, err = o.BytesAt(r.Context(), off, int(min(end-off, writeBytes)))
		if err != nil {
			return &Broken{err}
		}
	}
	return nil
}

func (o *Info) describe(h http.Header) {
	h["ETag"] = []string{o.quotedETag()} // as S3 spells it
	h.Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
	h.Set("Accept-Ranges", "bytes")
	h.Set("X-Content-Type-Options", "nosniff")
	if o.Archived {
		h.Set("X-Amz-Storage-Class", o.storageClass())
	}
}

// quotedETag returns an ETag in multipart-upload form, because clients take any other ETag for the MD5 of the content.
func (o *Info) quotedETag() string { return `"` + o.ETag + `-1"` }

func (o *Info) storageClass() string {
	if o.Archived {
		return "GLACIER"
	}
	return "STANDARD"
}

// precondition evaluates the conditional headers and returns the resulting status (RFC 9110, section 13.2.2).
func (o *Info) precondition(h http.Header) int {
	match := h.Get("If-Match")
	if newer, valid := o.newerThan(h.Get("If-Unmodified-Since")); match != "" && !o.matches(match) || match == "" && valid && newer {
		return http.StatusPreconditionFailed
	}
	none := h.Get("If-None-Match")
	if newer, valid := o.newerThan(h.Get("If-Modified-Since")); none != "" && o.matches(none) || none == "" && valid && !newer {
		return http.StatusNotModified
	}
	return http.StatusOK
}

func (o *Info) matches(tags string) bool {
	for tag := range strings.SplitSeq(tags, ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == "*" || `"`+strings.Trim(tag, `"`)+`"` == o.quotedETag() {
			return true
		}
	}
	return false
}

func (o *Info) newerThan(date string) (newer, valid bool) {
	if date == "" {
		return false, false
	}
	t, err := http.ParseTime(date)
	return o.Modified.Unix() > t.Unix(), err == nil
}

// rangeOf returns the requested byte range. Like S3, it ignores malformed and multiple ranges.
func (o *Info) rangeOf(h http.Header) (from, end int64, partial bool) {
	spec, isBytes := strings.CutPrefix(h.Get("Range"), "bytes=")
	first, last, isRange := strings.Cut(spec, "-")
	same := h.Get("If-Range")
	if !isBytes || !isRange || same != "" && same != o.quotedETag() && same != o.Modified.UTC().Format(http.TimeFormat) {
		return 0, o.Size, false
	}

	a, hasFirst := offset(first)
	b, hasLast := offset(last)
	switch {
	case first == "" && hasLast:
		return max(0, o.Size-b), o.Size, true
	case hasFirst && last == "":
		return a, o.Size, true
	case hasFirst && hasLast && a <= b:
		return a, min(b, o.Size-1) + 1, true
	}
	return 0, o.Size, false
}

// offset parses a byte offset in a Range header, and saturates on overflow.
func offset(text string) (int64, bool) {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n, text != "" && strings.Trim(text, "0123456789") == ""
}
