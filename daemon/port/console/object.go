package console

import (
	"context"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// refusal returns the error of a call, or else its refusal as an error, or nil.
func (p place) refusal(r wire.ObjectResult, err error) error {
	if err != nil || r.Refusal == "" {
		return err
	}
	code := fault.InvalidArgument
	if r.Refusal == wire.AccessDenied {
		code = fault.PermissionDenied
	}
	return fault.Errorf(code, "object %q in bucket %s: %s", p.Key, p.Bucket, r.Refusal)
}

func object(v *visit) {
	at := v.place()
	head := fetch(v, func(ctx context.Context) (wire.ObjectResult, error) {
		return v.lake.HeadObject(ctx, at.Bucket, wire.ObjectVersion{Key: at.Key})
	})
	v.calls.Wait()
	if err := at.refusal(head.Data, head.Err); err != nil {
		v.fail(err)
		return
	}
	v.render("object", "Buckets", data{
		"At":          at,
		"Object":      head.Data.Object,
		"IsVersioned": head.Data.IsVersioned,
		"Table":       naming.BucketTable(at.Bucket),
	})
}

// stallTime is how long a download waits for a browser that does not read.
const stallTime = 5 * time.Minute

// downloadObject streams an object as an attachment. It ignores the stored content type and headers, so that no browser
// runs the content in the console's origin. After a later failure it breaks the connection, so that the browser
// discards the file.
func downloadObject(v *visit) {
	at := v.place()
	r, err := v.lake.OpenObject(v.r.Context(), at.Bucket, wire.ObjectVersion{Key: at.Key})
	if err == nil {
		defer r.Close()
		err = at.refusal(r.ObjectResult, nil)
	}
	if err == nil && r.Object.IsArchived {
		err = fault.Errorf(fault.Archived, "object %q is archived in a vault", at.Key).
			WithHint("restore it with S3's RestoreObject, or the whole bucket: tarn tier restore %s",
				fault.ShellWord(naming.BucketTable(at.Bucket)))
	}
	if err != nil {
		v.fail(err)
		return
	}

	h := v.w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	h.Set("Content-Type", "application/octet-stream")
	h.Set(
		"Content-Disposition",
		mime.FormatMediaType("attachment", map[string]string{"filename": strings.TrimSuffix(at.Name(), "/")}),
	)
	h.Set("Content-Length", strconv.FormatInt(r.Object.Size, 10))
	if v.r.Method == http.MethodHead {
		return
	}
	for piece, err := range r.Range(0, r.Object.Size) {
		if err == nil {
			_ = http.NewResponseController(v.w).SetWriteDeadline(time.Now().Add(stallTime))
			_, err = v.w.Write(piece)
		}
		if err != nil {
			panic(http.ErrAbortHandler)
		}
	}
}

// deleteObject deletes the version that the page has shown, if that is still the current version.
func deleteObject(v *visit) {
	at := v.place()
	sequence, err := strconv.ParseInt(v.r.PostFormValue("sequence"), 10, 64)
	if err != nil || sequence == 0 {
		v.fail(fault.Errorf(fault.InvalidArgument, "the form does not name a version of the object; reload the page"))
		return
	}
	results, err := v.lake.ChangeObjects(v.r.Context(), at.Bucket, wire.ObjectChange{
		Op:     wire.DeleteObject,
		Object: wire.Object{Key: at.Key},
		If:     wire.Conditions{Sequence: sequence},
	})
	switch {
	case err != nil:
	case results[0].Refusal == wire.PreconditionFailed:
		err = fault.Errorf(fault.Conflict, "object %q was overwritten since the page was shown, and was not deleted",
			at.Key)
	default:
		err = at.refusal(results[0], nil)
	}
	v.showFolder(at, err)
}

// showFolder ends an action on an object.
func (v *visit) showFolder(at place, failure error) {
	if failure != nil {
		v.fail(failure)
		return
	}
	v.redirect(at.FolderURL())
}

const maxPutFormBytes = wire.MaxPutBytes + maxFormBytes

// putObject streams the file of a form into a bucket. It uses no temporary file, and an interrupted upload leaves no
// object.
func putObject(v *visit) {
	if v.r.ContentLength > maxPutFormBytes {
		v.fail(fault.Errorf(fault.InvalidArgument, "the console uploads files of up to %s", byteText(wire.MaxPutBytes)).
			WithHint("use an S3 client, which uploads in parts"))
		return
	}
	at := v.place()
	change, file, err := v.readPutForm(at.Key)
	if err != nil {
		v.fail(err)
		return
	}

	at.Key = change.Object.Key
	v.once(fmt.Sprint(at, change.If.Absent), func() {
		r, err := v.lake.PutObject(v.r.Context(), at.Bucket, change, file, nil)
		// A second submit interrupts the file of the first, and must then upload its own.
		v.submission.isVoid = err != nil && !fault.IsCode(err, fault.OutcomeUnknown)
		if r.Refusal == wire.PreconditionFailed {
			err = fault.Errorf(fault.Conflict, "object %q already exists, and was not replaced", at.Key).
				WithHint("select “Replace an existing object”, and upload it again")
		}
		v.showFolder(at, at.refusal(r, err))
	})
}

// readPutForm reads the fields of an upload to a folder, up to its file.
func (v *visit) readPutForm(prefix string) (wire.ObjectChange, *multipart.Part, error) {
	change := wire.ObjectChange{Op: wire.PutObject, If: wire.Conditions{Absent: true}}
	subfolder := ""
	for {
		part, err := v.parts.NextPart()
		switch {
		case err != nil:
			return change, nil, fault.Errorf(fault.InvalidArgument, "the form has no file")
		case part.FormName() == "replace":
			change.If.Absent = false
		case part.FormName() == "folder":
			// the next part reports an error, and the node a long key
			text, _ := io.ReadAll(io.LimitReader(part, wire.MaxKeyBytes))
			subfolder = strings.TrimPrefix(strings.Trim(string(text), "/")+"/", "/")
		case part.FileName() != "":
			change.Object = wire.Object{
				Key:         prefix + subfolder + part.FileName(),
				ContentType: part.Header.Get("Content-Type"),
			}
			if !utf8.ValidString(change.Object.Key) {
				return change, nil, fault.Errorf(fault.InvalidArgument, "the key %q is not UTF-8", change.Object.Key)
			}
			return change, part, nil
		}
	}
}
