package catalog

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

func init() { register(&PublishBucket{}) }

// PublishBucket changes the public prefixes of a bucket. They are among its access rules, because its owner can change
// its options.
type PublishBucket wire.Publish

func (*PublishBucket) kind() changeKind { return changeKind{"publish_bucket", routine | onFullDisk} }

func (c *PublishBucket) audit(*State, Result) audit.Entry {
	e := audit.Entry{
		Change: "bucket publish",
		Object: naming.BucketTable(c.Bucket),
		Detail: fmt.Sprintf("prefix %+q", c.Prefix),
	}
	if c.Revoke {
		e.Change = "bucket unpublish"
	}
	return e
}

func (c *PublishBucket) apply(s *State) (Result, error) {
	who := s.caller()
	if !who.IsAdmin() {
		return Result{}, rights.Denied("permission denied: %s needs the role admin to change public access", who.User)
	}
	if !tablekind.MayBePublic(c.Bucket) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "bucket %.80q can never be public", c.Bucket).
			WithHint("copy the files to another bucket, and publish that")
	}
	t, exists := s.findTable(naming.BucketTable(c.Bucket))
	if !exists || t.kind != wire.KindBucket {
		return Result{}, fault.Errorf(fault.TableNotFound, "bucket %.80q does not exist", c.Bucket).
			WithHint("tarn bucket list")
	}
	return Result{}, s.editRules(who, t.name, func(e *rights.Editor) error { return e.Publish(wire.Publish(*c)) })
}
