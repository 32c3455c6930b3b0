package rpc_test

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
)

func TestUploadObject(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	for partBytes, parts := range map[int64]int{4: 3, 5: 2, 10: 0} {
		put := buckettest.Change(wire.PutObject, "k")
		put.Object.Size = 10
		put.Object.Metadata = map[string]string{"mode": "600"}
		put.If.Absent = true
		upload := func(content string) (wire.ObjectResult, error) {
			return rpc.UploadInParts(r.Client, t.Context(), b.Name(), put, strings.NewReader(content), partBytes)
		}

		_, err := upload("too short")
		r.WantCode(err, fault.BadInput)
		if o := kit.Must(upload("0123456789")).Object; len(o.Parts) != parts || o.Metadata["mode"] != "600" {
			t.Errorf("parts of %d bytes: %+v", partBytes, o)
		}
		kit.WantEqual(t, "a second upload", kit.Must(upload("9876543210")).Refusal, wire.PreconditionFailed)
		b.WantKeys(wire.ListUploads, "")

		b.Want("", buckettest.Rename("k", "renamed"), "")
		b.WantContent("renamed", "0123456789")
	}
}
