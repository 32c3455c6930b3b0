package session

import (
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/fault"
)

func TestReadOnly(t *testing.T) {
	n, err := daemon.Start(t.Context(), daemon.Config{Dir: t.TempDir(), Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	c, err := client.Dial(t.Context(), n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	s := New(c)
	for _, test := range []struct {
		text string
		done bool
		code fault.Code
	}{
		{"BEGIN READ ONLY", true, ""},
		{"SELECT 1", false, ""},
		{"DELETE FROM t", false, fault.InvalidArgument},
		{"WITH a AS (SELECT 1) DELETE FROM t", false, fault.InvalidArgument},
		{"COMMIT", true, ""},
		{"DELETE FROM t", false, ""}, // it is for the caller to run it
		{"BEGIN ISOLATION LEVEL READ COMMITTED", true, ""},
		{"DELETE FROM t", false, ""},
		{"ROLLBACK", true, ""},
	} {
		done, err := s.Transact(t.Context(), test.text)
		if done != test.done || test.code == "" && err != nil || test.code != "" && !fault.IsCode(err, test.code) {
			t.Errorf("%s: got %v, %v; want %v, %q", test.text, done, err, test.done, test.code)
		}
	}
}
