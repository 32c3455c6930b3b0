package session

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestSession(t *testing.T) {
	s := New(testnode.Start(t, daemon.Config{}).Client)
	for _, test := range []struct {
		text string
		rows bool
		code fault.Code
	}{
		{"CREATE TABLE t (id INT)", true, ""},
		{"BEGIN READ ONLY", false, ""},
		{"SELECT id FROM t", true, ""},
		{"DELETE FROM t", false, fault.InvalidArgument},
		{"WITH a AS (SELECT 1) DELETE FROM t", false, fault.InvalidArgument},
		{"ROLLBACK", false, ""},
		{"BEGIN ISOLATION LEVEL READ COMMITTED", false, ""},
		{"DROP TABLE t", true, ""},
		{"DELETE FROM t", false, fault.TableNotFound},
		{"COMMIT", false, fault.InvalidArgument},
		{"DELETE FROM t", true, ""}, // DROP TABLE was rolled back
		{"SET TimeZone = 'Asia/Tokyo'", false, ""},
	} {
		result, err := s.Execute(t.Context(), test.text)
		if (result != nil) != test.rows || (test.code == "" && err != nil) ||
			(test.code != "" && !fault.IsCode(err, test.code)) {
			t.Errorf("%s: got %v, %v; want a result: %v, code %q", test.text, result, err, test.rows, test.code)
		}
	}

	result, err := s.Execute(t.Context(), "SHOW TimeZone")
	if err != nil {
		t.Fatal(err)
	}
	for batch, err := range result.Batches() {
		if err != nil || batch.Column(0).ValueStr(0) != "Asia/Tokyo" {
			t.Errorf("SHOW TimeZone: got %v, %v", batch, err)
		}
	}
}
