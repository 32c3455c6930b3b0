package wire

import (
	"reflect"
	"testing"
	"time"
)

var listed = ObjectList{
	Objects: []Object{
		{
			Key:          "a\nb",
			Size:         1,
			ETag:         "e",
			Modified:     time.UnixMilli(5).UTC(),
			Version:      2,
			Sequence:     3,
			Checksum:     Checksum{Algorithm: "CRC32", Type: "COMPOSITE"},
			StorageClass: "GLACIER",
			IsLatest:     true,
		},
		{Key: "ü", Modified: time.UnixMilli(6).UTC(), IsDeleteMarker: true},
	},
	Prefixes: []string{"c\n/"}, IsTruncated: true, After: "ü", AfterID: new(int64(0)),
}

func TestListingRoundTrip(t *testing.T) {
	withMetadata := ObjectList{Objects: []Object{{Key: "a\nb", Content: 1, Metadata: map[string]string{"mode": "600"}}}}
	for _, want := range []ObjectList{listed, withMetadata, {Prefixes: listed.Prefixes}, {}} {
		var got ObjectList
		body, err := EncodeResponse(want)
		if err == nil {
			err = DecodeResponse(body, &got)
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

func FuzzListing(f *testing.F) {
	body, _ := EncodeResponse(listed)
	f.Add(body)
	f.Fuzz(func(_ *testing.T, body []byte) { _ = DecodeResponse(body, new(ObjectList)) })
}
