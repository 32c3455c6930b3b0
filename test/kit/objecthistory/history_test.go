package objecthistory

import (
	"errors"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
)

func TestCheck(t *testing.T) {
	type step struct {
		call   Call
		answer Answer
		err    error
	}
	put := func(etag string, ifAbsent bool) Call {
		return Call{
			"a",
			&wire.ObjectChange{
				Op:     wire.PutObject,
				Object: wire.Object{Key: "a", ETag: etag},
				If:     wire.Conditions{Absent: ifAbsent},
			},
		}
	}
	get := func(etag string) step { return step{call: Call{Key: "a"}, answer: Answer{Seen: State{etag}}} }
	failed := errors.New("failed")
	unknown := step{put("1", false), Answer{IsUnknown: true}, failed}

	for name, c := range map[string]struct {
		steps          []step
		isLinearizable bool
	}{
		"a read of the last write":      {[]step{{call: put("1", false)}, get("1")}, true},
		"a late unknown write":          {[]step{unknown, get(""), get("1")}, true},
		"a stale read":                  {[]step{{call: put("1", false)}, get("")}, false},
		"a stale listing":               {[]step{{call: put("1", false)}, {}}, false},
		"a write that disappears":       {[]step{unknown, get("1"), get("")}, false},
		"a failed write with an effect": {[]step{{call: put("1", false), err: failed}, get("1")}, false},
		"two winners of a condition":    {[]step{{call: put("1", true)}, {call: put("2", true)}}, false},
		"a refusal without a reason":    {[]step{{call: put("1", true), answer: Answer{IsRefused: true}}}, false},
	} {
		var h History
		for _, s := range c.steps {
			_, _ = h.Record(s.call, func() (Answer, error) { return s.answer, s.err })
		}
		if err := h.Check(); (err == nil) != c.isLinearizable {
			t.Errorf("%s: %v", name, err)
		}
	}
}
