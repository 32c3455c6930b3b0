package daemon

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
)

func TestConsoleLinkWorksOnceForTenMinutes(t *testing.T) {
	var links consoleLinks
	links.open("http://127.0.0.1:7461")
	now := time.Now()
	ana := auth.Principal{Name: "ana", Role: auth.Reader}
	issue := func() string {
		link, err := links.issue(ana, now)
		if err != nil {
			t.Fatal(err)
		}
		_, code, _ := strings.Cut(link.URL, "code=")
		return code
	}

	code := issue()
	if user, err := links.redeem(code, now.Add(9*time.Minute)); err != nil || user != ana {
		t.Fatalf("first use: %v, %v", user, err)
	}
	if _, err := links.redeem(code, now); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("second use: %v", err)
	}
	if _, err := links.redeem(issue(), now.Add(10*time.Minute)); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("use after ten minutes: %v", err)
	}

	for range linksPerUser {
		issue()
	}
	if _, err := links.issue(ana, now); err == nil {
		t.Error("a user has unlimited links")
	}
	if _, err := links.issue(auth.Principal{Name: "bob"}, now); err != nil {
		t.Errorf("the links of one user lock out another: %v", err)
	}
}
