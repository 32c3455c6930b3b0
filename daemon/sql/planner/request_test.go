package planner

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// TestLargeRequests expects an error before parsing for requests that would need much
// memory, and none for the longest allowed list.
func TestLargeRequests(t *testing.T) {
	s := &Planner{parsed: sql.NewCache()}
	in := expr.New(expr.In, expr.Col("x"))
	for range expr.MaxNodes - 2 {
		in.Args = append(in.Args, expr.Num("7"))
	}
	long, err := json.Marshal(transport.Descriptor{Query: &expr.Query{Table: "t", Where: in}})
	if err != nil {
		t.Fatal(err)
	}
	if q, err := s.parseRequest(t.Context(), session.Session{}, long); err != nil || expr.Check(q.Query) != nil {
		t.Errorf("a list of %d: %v", len(in.Args)-1, err)
	}
	for name, cmd := range map[string]string{
		"terms": `{"query":{"table":"t","where":{"args":[{}` + strings.Repeat(`,{}`, 3*expr.MaxNodes) + `]}}}`,
		"empty": `{"query":{"table":"t","segments":[""` + strings.Repeat(`,""`, action.MaxElements+1) + `]}}`,
		"bytes": `{"sql":"` + strings.Repeat(" ", action.MaxRequestBytes) + `"}`,
		"signs": "SELECT " + strings.Repeat(",", 9*expr.MaxNodes) + "1",
	} {
		_, err := s.parseRequest(t.Context(), session.Session{}, []byte(cmd))
		if !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("%s: %.200v; want %s", name, err, fault.LimitExceeded)
		}
	}
}
