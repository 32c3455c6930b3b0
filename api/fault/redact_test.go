package fault

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	const note = " (the details are not stored, because they may contain values of rows)"
	foreign := errors.New("unknown time zone Zed")
	missing := Errorf(TableNotFound, "table %q does not exist", "t")
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("refused")}
	for _, c := range []struct {
		err  error
		want string
	}{
		{foreign, "internal error" + note},
		{Errorf(Unsupported, "%w", foreign), "unsupported feature or value" + note},
		{Errorf(KeyExists, "duplicate key %.9q", "Zed"), "duplicate key …" + note},
		{Errorf(LimitExceeded, "%d is 5%% more than %[1]d", 7), "limit exceeded: … is 5% more than …" + note},
		{Errorf(InvalidArgument, "%d / 0", 7).WithState(DivisionByZero).GRPCStatus().Err(), "division by zero" + note},
		{Errorf(Corrupt, "%s: %w", "Zed", fmt.Errorf("for Zed: %w", missing)), "corrupt: …: " + missing.Message + note},
		{Errorf(BadInput, "%w", foreign).WithRedacted("line 2"), "line 2"},

		{missing.GRPCStatus().Err(), missing.Message},
		{Errorf(Unavailable, "the node is stopping"), "the node is stopping"},
		{Errorf(Unavailable, "MySQL: %w", refused), "MySQL: dial tcp: refused"},
		{Storable(errors.New("status 307")), "status 307"},
	} {
		if got := Redact(c.err); got != c.want {
			t.Errorf("%v: got %q; want %q", c.err, got, c.want)
		}
	}
}

func TestUnknownCodeIsRedacted(t *testing.T) {
	if got := Redact(&Error{Code: "NEWER", State: "99999", Message: "Zed"}); strings.Contains(got, "Zed") {
		t.Errorf("got %q; want no value", got)
	}
}
