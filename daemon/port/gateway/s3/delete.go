package s3

import (
	"cmp"
	"net/http"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// deleteObject answers DeleteObject.
func (q *Request) deleteObject() error {
	v, versionErr := q.version()
	conditions, conditionErr := q.writeConditions()
	bypass, bypassErr := q.flag(bypassHeader)
	if err := cmp.Or(versionErr, conditionErr, bypassErr); err != nil {
		return err
	}
	c := wire.ObjectChange{Op: wire.DeleteObject, Version: v.Version, If: conditions, BypassGovernance: bypass}
	r, err := q.change(c)
	if err != nil {
		return err
	}
	if v.Version != nil {
		q.w.Header().Set("X-Amz-Version-Id", q.query.Get("versionId"))
	}
	return q.noContent(q.noteVersion(forgiveMissing(c, r)))
}

// forgiveMissing makes the unconditional delete of a missing version a success, so that a client may repeat it.
func forgiveMissing(c wire.ObjectChange, r wire.ObjectResult) wire.ObjectResult {
	if r.Refusal == wire.NoSuchVersion && c.If == (wire.Conditions{}) {
		r.Refusal = ""
	}
	return r
}

// objectIdentifier is an entry of DeleteObjects.
type objectIdentifier struct {
	strict
	Key, ETag, LastModifiedTime string
	Version                     string `xml:"VersionId"`
	Size                        *int64
}

func (o *objectIdentifier) change(bypass bool) (c wire.ObjectChange, err error) {
	c = wire.ObjectChange{
		Op:               wire.DeleteObject,
		Object:           wire.Object{Key: o.Key},
		If:               wire.Conditions{ETag: unquoted(o.ETag), Size: o.Size},
		BypassGovernance: bypass,
	}
	if o.LastModifiedTime != "" {
		c.If.Modified, err = http.ParseTime(o.LastModifiedTime)
	}
	if err != nil {
		c.If.Modified, err = time.Parse(time.RFC3339, o.LastModifiedTime)
	}
	if err != nil || o.Key == "" {
		return c, Errorf(InvalidArgument, "The key is empty, or LastModifiedTime is not a time.")
	}
	c.Version, err = parseVersion(o.Version)
	return c, cmp.Or(err, checkKey(o.Key))
}

// deleteObjects answers DeleteObjects.
func (q *Request) deleteObjects() error {
	var req struct {
		strict
		Quiet   bool
		Objects repeated[objectIdentifier] `xml:"Object"`
	}
	bypass, err := q.flag(bypassHeader)
	if err := cmp.Or(err, q.readRequiredXML(&req)); err != nil {
		return err
	}
	if len(req.Objects) > wire.MaxObjectChanges {
		return errMalformedXML.hint("one request deletes at most %d objects", wire.MaxObjectChanges)
	}

	d := newDocument("DeleteResult")
	var valid []objectIdentifier
	var changes []wire.ObjectChange
	for _, o := range req.Objects {
		c, err := o.change(bypass)
		if q.bucket == naming.TablesBucket && !q.isUpload(o.Key) {
			err = q.errReadOnly()
		}
		if err != nil {
			d.notDeleted(o, err)
			continue
		}
		valid = append(valid, o)
		changes = append(changes, c)
	}

	var results []wire.ObjectResult
	if changes == nil {
		_, err = q.describeBucket()
	} else {
		results, err = q.Lake.ChangeObjects(q.ctx, q.bucket, changes...)
	}
	if err != nil {
		return err
	}
	for i, r := range results {
		if err := refused(forgiveMissing(changes[i], r)); err != nil {
			d.notDeleted(valid[i], err)
		} else if !req.Quiet {
			d.deleted(valid[i], &r.Object)
		}
	}
	return d.send(q.w)
}

func (d *document) deleted(o objectIdentifier, result *wire.Object) {
	d.open("Deleted")
	d.text("Key", o.Key)
	d.optional("VersionId", o.Version)
	d.flag("DeleteMarker", result.IsDeleteMarker)
	if result.IsDeleteMarker {
		d.text("DeleteMarkerVersionId", versionID(result.Version))
	}
	d.close("Deleted")
}

func (d *document) notDeleted(o objectIdentifier, err error) {
	e := ErrorOf(err)
	d.open("Error")
	d.text("Key", o.Key)
	d.optional("VersionId", o.Version)
	d.text("Code", e.Code.Name)
	d.text("Message", e.Message)
	d.close("Error")
}
