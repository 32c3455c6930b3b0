package bucket

import (
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
)

// Thaw implements vault.Remote. It uses S3's standard retrieval.
func (s *Store) Thaw(name string, keep time.Duration) error {
	info, err := s.stat(name)
	if err != nil {
		return s.explain("thaw", name, err)
	}
	probe := &objectReader{store: s, name: name, etag: info.ETag, ctx: s.ctx}
	err = probe.fetch(&rangeChunk{data: make([]byte, 1)}) // servers have many names for their storage classes
	if kindOf(err) != kindArchived {
		return s.explain("thaw", name, err)
	}

	if info.Restore == nil || !info.Restore.OngoingRestore {
		var request minio.RestoreRequest
		if info.Metadata.Get("X-Amz-Storage-Class") != "INTELLIGENT_TIERING" { // which moves the object back instead
			request.SetDays(int(keep/(24*time.Hour)) + 1)
		}
		err := s.retry(patience, func() error {
			return s.client.RestoreObject(s.ctx, s.bucket, s.key(name), "", request)
		})
		if err != nil && minio.ToErrorResponse(err).Code != "RestoreAlreadyInProgress" {
			return s.explain("thaw", name, err)
		}
	}
	return fault.Errorf(fault.Archived, "%s is being thawed, which takes about 5 hours, or 12 from Deep Archive",
		s.objectURL(name)).
		WithHint("repeat this command then")
}
