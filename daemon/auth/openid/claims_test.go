package openid

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
)

func TestClaims(t *testing.T) {
	for _, c := range []struct{ groupsClaim, payload, want string }{
		{"groups", `"groups": ["/a", "b"]`, "[a b]"},
		{"access.tarn.example.com.roles", `"access": {"tarn": 1, "tarn.example.com": {"roles": ["a"]}}`, "[a]"},
		{"groups", `"_claim_names": {"groups": "src1"}`, "too many groups"},
		{"groups", `"hasgroups": true`, "too many groups"},
		{"groups", `"email_verified": false`, "not verified"},
		{"groups", `"email_verified": "false"`, "not verified"},
	} {
		var all claims
		if err := json.Unmarshal([]byte(`{"email": "a@example.org", `+c.payload+"}"), &all); err != nil {
			t.Fatal(err)
		}
		got, err := all.read(wire.Provider{UserClaim: "email", GroupsClaim: c.groupsClaim}, "1")
		if !strings.Contains(fmt.Sprint(got.Groups, err), c.want) {
			t.Errorf("%s: %v, %v; want %s", c.payload, got.Groups, err, c.want)
		}
	}
}
