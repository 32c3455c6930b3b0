package bucket_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/service/bucket"
)

func TestLifecycleIsValidatedAsInS3(t *testing.T) {
	const valid = "<nil>"
	longID := strings.Repeat("é", 255)
	for _, c := range []struct{ rules, want string }{
		{`{"expire_date": "2035-01-01T00:00:00Z"}`, valid},
		{`{"expire_date": "2035-01-01T01:00:00+01:00"}`, valid},
		{`{"expire_date": "1970-08-24T12:48:21Z"}`, "1970-08-24T12:48:21Z is not at midnight"},
		{`{"expire_date": "2035-01-01T00:00:00+01:00"}`, "midnight"},
		{`{"expire_date": "2035-01-01T00:00:00Z", "expire_days": 1}`, "only one of"},
		{`{"expire_date": "2035-01-01T00:00:00Z", "transitions": [{"days": 1}]}`, "separate rules"},
		{`{"expire_days": 1, "expire_delete_markers": true}`, "only one of"},
		{`{"expire_days": 30, "transitions": [{"days": 30}]}`, "more days"},
		{`{"expire_days": 1, "id": "` + longID + `"}`, valid},
		{`{"expire_days": 1, "id": "a` + longID + `"}`, "255"},
		{`{"expire_days": 1}, {"expire_days": 2}`, valid},
		{`{"expire_days": 1, "id": "a"}, {"expire_days": 2, "id": "a"}`, "not unique"},
		{`{"expire_days": 1, "larger_than": -1}`, "negative"},
		{`{"expire_days": 1, "smaller_than": 0}`, "positive"},
		{`{"expire_days": 1, "larger_than": 5, "smaller_than": 5}`, "below"},
		{`{"noncurrent_days": 1, "newer_noncurrent": 101}`, "1 to 100"},
	} {
		var o wire.BucketOptions
		if err := json.Unmarshal([]byte("["+c.rules+"]"), &o.Lifecycle); err != nil {
			t.Fatal(err)
		}
		if err := bucket.CheckOptions(o); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v; want %s", c.rules, err, c.want)
		}
	}
}
