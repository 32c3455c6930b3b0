package s3

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

var tablesBucket = wire.Bucket{Name: naming.TablesBucket, Created: time.Unix(0, 0)}

func (q *Request) describeBucket() (wire.Bucket, error) {
	if q.bucket == naming.TablesBucket {
		return tablesBucket, nil
	}
	return ask(q, wire.ActionGetBucket, wire.BucketName{Name: q.bucket})
}

func (q *Request) alterBucket(options wire.BucketOptions) error {
	return rpc.Do(q.ctx, q.Lake, wire.ActionAlterBucket, wire.AlterBucket{Name: q.bucket, Options: options})
}

// visibleBuckets returns the buckets of the user, sorted by name.
func (q *Request) visibleBuckets() ([]wire.Bucket, error) {
	if q.User.Table != "" {
		return []wire.Bucket{tablesBucket}, nil
	}
	list, err := ask(q, wire.ActionListBuckets, wire.None{})
	all := append(list.Buckets, tablesBucket)
	slices.SortFunc(all, func(a, b wire.Bucket) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// listBuckets answers ListBuckets.
func (q *Request) listBuckets() error {
	const maxBuckets = 10_000
	text := q.query.Get("max-buckets")
	limit, err := strconv.Atoi(cmp.Or(text, strconv.Itoa(maxBuckets)))
	if err != nil || limit < 1 || limit > maxBuckets {
		return invalidArgument("max-buckets", text, "Argument max-buckets must be an integer between 1 and 10000.")
	}
	buckets, err := q.visibleBuckets()
	if err != nil {
		return err
	}
	prefix := q.query.Get("prefix")
	after := q.query.Get("continuation-token")
	isHere := q.isRegion(q.query.Get("bucket-region"))
	buckets = slices.DeleteFunc(buckets, func(b wire.Bucket) bool {
		return !isHere || b.Name <= after || !strings.HasPrefix(b.Name, prefix)
	})

	d := newDocument("ListAllMyBucketsResult")
	if q.Signature == nil {
		d.owner("Owner", account, account)
	} else {
		d.owner("Owner", q.Signature.KeyID, q.User.Name)
	}
	d.open("Buckets")
	for _, b := range buckets[:min(len(buckets), limit)] {
		d.open("Bucket")
		d.text("Name", b.Name)
		d.time("CreationDate", b.Created)
		d.text("BucketRegion", Region)
		d.close("Bucket")
	}
	d.close("Buckets")
	d.optional("Prefix", prefix)
	if len(buckets) > limit {
		d.text("ContinuationToken", buckets[limit-1].Name)
	}
	return d.send(q.w)
}

// isRegion reports whether a region means this cluster: it is empty, Tarn's, or the one that the client is configured
// with.
func (q *Request) isRegion(name string) bool {
	return name == "" || name == Region || q.Signature == nil || name == q.Signature.Region
}

// createBucket answers CreateBucket.
func (q *Request) createBucket() error {
	options, err := q.newBucketOptions()
	if err != nil {
		return err
	}

	err = rpc.Do(q.ctx, q.Lake, wire.ActionCreateBucket, wire.AlterBucket{Name: q.bucket, Options: options})
	switch {
	case err == nil:
		q.w.Header().Set("Location", "/"+q.bucket)
		q.w.Header().Set("X-Amz-Bucket-Arn", "arn:aws:s3:::"+q.bucket)
	case fault.IsCode(err, fault.InvalidArgument):
		return errBucketName.with("BucketName", q.bucket).hint("%s", ErrorOf(err).Message)
	case fault.IsCode(err, fault.TableExists) || fault.IsCode(err, fault.PermissionDenied):
		// rclone creates a bucket to learn that it exists
		switch b, missing := q.describeBucket(); {
		case b.IsOwn:
			return errBucketIsYours.with("BucketName", q.bucket)
		case missing == nil || fault.IsCode(err, fault.TableExists):
			return errBucketExists.with("BucketName", q.bucket)
		}
	}
	return err
}

func (q *Request) newBucketOptions() (o wire.BucketOptions, err error) {
	var req struct {
		strict
		LocationConstraint string
		Tags               tagSet
	}
	if err := q.readXML(&req); err != nil && err != errEmptyBody {
		return o, err
	}
	if !q.isRegion(req.LocationConstraint) {
		return o, errLocation.with("LocationConstraint", req.LocationConstraint).hint("the region is %q", Region)
	}

	hasLock, err := q.flag("X-Amz-Bucket-Object-Lock-Enabled")
	if err != nil {
		return o, err
	}
	if hasLock {
		o.Versioning = wire.VersioningEnabled
		o.ObjectLock = &wire.DefaultRetention{}
	}
	o.Tags, err = req.Tags.Tags.ofBucket()
	return o, err
}

// deleteBucket answers DeleteBucket.
func (q *Request) deleteBucket() error {
	err := rpc.Do(q.ctx, q.Lake, wire.ActionDropBucket, wire.BucketName{Name: q.bucket})
	if err == nil || fault.FromError(err).State != fault.DependentObjects {
		return q.noContent(err)
	}

	e := errBucketNotEmpty.with("BucketName", q.bucket).hint("%s", ErrorOf(err).Message)
	if b, err := q.describeBucket(); err == nil && b.Options.Versioning != "" {
		e.Message += " You must delete all versions in the bucket."
	}
	return e
}

// headBucket answers HeadBucket.
func (q *Request) headBucket() error {
	_, err := q.describeBucket()
	if err == nil {
		q.w.Header().Set("X-Amz-Bucket-Region", Region)
		q.w.Header().Set("X-Amz-Access-Point-Alias", "false")
	}
	return err
}

// getLocation answers GetBucketLocation.
func (q *Request) getLocation() error {
	if _, err := q.describeBucket(); err != nil {
		return err
	}
	return q.sendXML("LocationConstraint", Region)
}

type versioning struct {
	strict
	Status    string `xml:",omitempty"`
	MFADelete string `xml:"MfaDelete,omitempty"`
}

// getVersioning answers GetBucketVersioning.
func (q *Request) getVersioning() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	return q.sendXML("VersioningConfiguration", versioning{Status: b.Options.Versioning})
}

// putVersioning answers PutBucketVersioning.
func (q *Request) putVersioning() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	var req versioning
	switch err := q.readRequiredXML(&req); {
	case err != nil:
		return err
	case req.MFADelete != "" && req.MFADelete != "Disabled":
		return unsupported("MFA delete", "")
	case req.Status != wire.VersioningEnabled && req.Status != wire.VersioningSuspended:
		return errMalformedXML.hint("the status is Enabled or Suspended")
	case req.Status == wire.VersioningSuspended && b.Options.ObjectLock != nil:
		return Errorf(InvalidBucketState,
			"An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.")
	}
	return q.alterBucket(wire.BucketOptions{Versioning: req.Status})
}
