package s3

import (
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// The id of a version or of an upload is its sequence number in decimal, as SQL shows it.
const (
	nullVersion = "null"
	unknownID   = -1 // stands for any text that is not an id of Tarn
)

func versionID(version int64) string {
	if version == 0 {
		return nullVersion
	}
	return strconv.FormatInt(version, 10)
}

func parseID(text string) int64 {
	if id, err := strconv.ParseUint(text, 10, 63); err == nil && text[0] != '0' {
		return int64(id)
	}
	return unknownID
}

// parseVersion returns nil for "". An id of letters and digits may come from another server, so it is a missing version
// and not an error.
func parseVersion(text string) (*int64, error) {
	switch {
	case text == "":
		return nil, nil
	case text == nullVersion:
		return new(int64), nil
	case strings.ContainsAny(text, "-_.~") || escape(text, "") != text:
		return nil, invalidArgument("versionId", text, "Invalid version id specified")
	}
	return new(parseID(text)), nil
}

// version returns the object version that the URL names.
func (q *Request) version() (v wire.ObjectVersion, err error) {
	v.Key = q.key
	v.Version, err = parseVersion(q.query.Get("versionId"))
	return v, err
}

// noteVersion adds the headers that name the version of a result, and returns the error for its refusal.
func (q *Request) noteVersion(r wire.ObjectResult) error {
	if r.IsVersioned && r.Object.Key != "" {
		q.w.Header().Set("X-Amz-Version-Id", versionID(r.Object.Version))
	}
	if r.Object.IsDeleteMarker {
		q.w.Header().Set("X-Amz-Delete-Marker", "true")
	}
	return refused(r)
}

// change applies a change without content to the URL's key.
func (q *Request) change(c wire.ObjectChange) (wire.ObjectResult, error) {
	c.Object.Key = q.key
	results, err := q.Lake.ChangeObjects(q.ctx, q.bucket, c)
	if err != nil {
		return wire.ObjectResult{}, err
	}
	return results[0], nil
}

// changeVersion applies a change to the version that the URL names.
func (q *Request) changeVersion(c wire.ObjectChange) error {
	v, err := q.version()
	if err != nil {
		return err
	}
	c.Version = v.Version
	r, err := q.change(c)
	if err != nil {
		return err
	}
	return q.noteVersion(r)
}

// head returns the metadata of the version that the URL names.
func (q *Request) head() (wire.ObjectResult, error) {
	s, err := q.openTarget(false)
	if err != nil {
		return wire.ObjectResult{}, err
	}
	return s.ObjectResult, nil
}
