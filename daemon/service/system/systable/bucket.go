package systable

import (
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Buckets is the table system.buckets.
var Buckets = tableOf(
	text("name", func(b wire.Bucket) string { return b.Name }),
	text("table_name", func(b wire.Bucket) string { return naming.BucketTable(b.Name) }),
	nullable("objects", func(b wire.Bucket) (int64, bool) { return b.Objects, !b.Restricted }),
	nullable("bytes", func(b wire.Bucket) (int64, bool) { return b.Bytes, !b.Restricted }),
	text("versioning", func(b wire.Bucket) string { return b.Options.Versioning }),
	text("object_lock", func(b wire.Bucket) string { return b.Options.LockText() }),
	integer("lifecycle_rules", func(b wire.Bucket) int64 { return int64(len(b.Options.Lifecycle)) }),
	text("public", wire.Bucket.PublicText),
	instant("created", func(b wire.Bucket) time.Time { return b.Created }),
)
