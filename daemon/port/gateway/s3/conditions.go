package s3

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

func quoted(etag string) string { return `"` + etag + `"` }

func unquoted(etag string) string { return strings.Trim(strings.TrimSpace(etag), `"`) }

// precondition evaluates the conditional headers with a prefix, and returns the resulting status (RFC 9110, section
// 13.2.2).
func precondition(o *wire.Object, h http.Header, prefix string) int {
	match := h.Get(prefix + "If-Match")
	newer, valid := isNewer(o, h.Get(prefix+"If-Unmodified-Since"))
	if (match != "" && !matches(o, match)) || (match == "" && valid && newer) {
		return http.StatusPreconditionFailed
	}
	none := h.Get(prefix + "If-None-Match")
	if newer, valid := isNewer(o, h.Get(prefix+"If-Modified-Since")); (none != "" && matches(o, none)) ||
		(none == "" && valid && !newer) {
		return http.StatusNotModified
	}
	return http.StatusOK
}

func matches(o *wire.Object, tags string) bool {
	for tag := range strings.SplitSeq(tags, ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == "*" || unquoted(tag) == o.ETag {
			return true
		}
	}
	return false
}

func isNewer(o *wire.Object, date string) (newer, valid bool) {
	if date == "" {
		return false, false
	}
	t, err := http.ParseTime(date)
	return o.Modified.Unix() > t.Unix(), err == nil
}

// writeConditions returns the conditions of a write or a delete, which the node evaluates atomically with it.
func (q *Request) writeConditions() (c wire.Conditions, err error) {
	match := q.header["If-Match"]
	none := q.header["If-None-Match"]
	switch {
	case none != nil && match != nil:
		return c, errHeaderValue.with("Header", "If-Match,If-None-Match").
			hint("a write can have only one of If-Match and If-None-Match")
	case none != nil && unquoted(none[0]) != "*":
		return c, errHeaderValue.with("Header", "If-None-Match").hint("a write supports only If-None-Match: *")
	case match != nil:
		c.ETag = unquoted(match[0])
		if c.ETag == "" {
			return c, invalidArgument("If-Match", match[0], "The ETag must not be empty.")
		}
	}
	c.Absent = none != nil

	if text := q.header.Get("X-Amz-If-Match-Size"); text != "" {
		size, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return c, invalidHeader("X-Amz-If-Match-Size")
		}
		c.Size = &size
	}
	for _, name := range []string{"X-Amz-If-Match-Last-Modified-Time", "X-Amz-If-Match-Initiated-Time"} {
		if text := q.header.Get(name); text != "" {
			c.Modified, err = http.ParseTime(text)
			if err != nil {
				return c, invalidHeader(name)
			}
		}
	}
	return c, nil
}

// span is the bytes [from, end) of an object.
type span struct {
	from, end int64
	isPartial bool // the request has selected them
}

// rangeOf returns the requested byte range. Like S3, it ignores malformed and multiple ranges.
func rangeOf(o *wire.Object, h http.Header) span {
	whole := span{end: o.Size}
	spec, isBytes := strings.CutPrefix(h.Get("Range"), "bytes=")
	first, last, isRange := strings.Cut(spec, "-")
	same := h.Get("If-Range")
	if !isBytes || !isRange ||
		(same != "" && same != quoted(o.ETag) && same != o.Modified.UTC().Format(http.TimeFormat)) {
		return whole
	}

	a, hasFirst := offset(first)
	b, hasLast := offset(last)
	switch {
	case first == "" && hasLast && (o.Size > 0 || b == 0):
		return span{max(0, o.Size-b), o.Size, true}
	case hasFirst && last == "":
		return span{a, o.Size, true}
	case hasFirst && hasLast && a <= b:
		return span{a, min(b, o.Size-1) + 1, true}
	}
	return whole
}

// offset parses a byte offset in a Range header, and saturates on overflow.
func offset(text string) (int64, bool) {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n, text != "" && strings.Trim(text, "0123456789") == ""
}
