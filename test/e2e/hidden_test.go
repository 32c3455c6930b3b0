package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// hiddenPorts has an adapter for each port. An adapter connects a client, and returns the function that sends one
// random request.
var hiddenPorts = []struct {
	name    string
	connect func(*testing.T, twinUser) func(prober) reply
}{
	{"PostgreSQL", probePostgres}, {"Flight", probeFlight}, {"FlightSQL", probeFlightSQL}, {"console", probeConsole},
	{"mount", probeMount}, {"S3", probeS3}, {"Iceberg", probeIceberg},
	{"actions", probeActions}, // last, because an administrator's actions change the lakes
}

// reply is a request with its answer.
type reply struct {
	request string
	text    string // all of the answer, which must be equal in both lakes
	raw     []byte // the bytes from which text was decoded, if they may hold more
	hasData bool   // it has succeeded with rows, entries or bytes
}

func (r reply) hasMarker() bool {
	return strings.Contains(r.text, marker) || strings.Contains(string(r.raw), marker)
}

// failed returns the reply for an error.
func failed(request string, err error) reply { return reply{request: request, text: err.Error()} }

// timesAndIDs matches all that may differ between the lakes. Versions are equal, because both lakes have the same
// commits.
var timesAndIDs = regexp.MustCompile(strings.Join([]string{
	// times
	`\d{4}-\d\d-\d\d([T +]|%20)\d\d(:|%3[aA])\d\d(:|%3[aA])\d\d(\.\d+)?`, `\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT`,
	`-ms":"?\d{13}`,
	`\d+ (s|min) ago`, `[\d.]+(s|ms|µs)</span>`, // durations in the console
	`form=\d+`,                                                  // the console numbers the forms of a session
	`127(\.\d+){3}:\d+`, `"index":\d+`, `^{"version":"[^"]+"}$`, // addresses, and versions of the catalog
	// UUIDs, random ids, ETags, and restriction ids, also at the end of a ledger's tag
	`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`, `\b[A-Z2-7]{26}\b`, `[0-9a-f]{32}\b`,
	`[0-9a-f]{8}-[0-9a-f]{8}\b`, `-[0-9a-f]{12}\b`, `(-[0-9a-f]+){4}\.avro`, // segment ids, and the ids in file names
	`snapshot[-_]id\W+(long\W+)?\d{19}\b`, // they are derived from the restriction id
	// table ids, also with the restriction id in a listing's marker
	`"(id|table)":"\d+"`, `\.iceberg/\d+`, `!\d+@\d+@\d+<`,
	`"id":"[a-z2-7]{8}"`, `"path":"[^"]+`, // token ids, and the paths of segments
}, "|"))

func (r reply) normalized() string { return timesAndIDs.ReplaceAllString(r.text, "#") }

// TestHiddenValuesDoNotMatter sends the same random requests to each port of two lakes that differ only in what a user
// may not see. The answers must be equal. TARN_HIDDEN_SEED=n chooses other requests.
func TestHiddenValuesDoNotMatter(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("TARN_HIDDEN_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	requests := kit.Size(20, uint64(1000))
	plain := startTwin(t, false)
	secret := startTwin(t, true)

	for _, port := range hiddenPorts {
		t.Run(port.name, func(t *testing.T) {
			users := twinClients{seed, port.connect(t, plain.user), port.connect(t, secret.user)}
			users.wantEqual(t, requests)
			admins := twinClients{seed, port.connect(t, plain.admin), port.connect(t, secret.admin)}
			admins.wantDifferent(t)
		})
	}
}

// twinClients are the clients of one port in both lakes.
type twinClients struct {
	seed          uint64
	plain, secret func(prober) reply
}

// send sends the request with a number to both lakes.
func (c twinClients) send(i uint64) (plain, secret reply) {
	return c.plain(prober{rand.New(rand.NewPCG(c.seed, i))}), c.secret(prober{rand.New(rand.NewPCG(c.seed, i))})
}

// sendUntilEqual repeats a request up to twice if the answers differ. A leak recurs, whereas tarn-sqld chooses another
// plan only if a busy machine delays its planning.
func (c twinClients) sendUntilEqual(i uint64) (plain, secret reply) {
	for range 3 {
		plain, secret = c.send(i)
		if plain.normalized() == secret.normalized() || secret.hasMarker() {
			break
		}
	}
	return plain, secret
}

func (c twinClients) wantEqual(t *testing.T, requests uint64) {
	var withData, leaks uint64
	for i := range requests {
		plain, secret := c.sendUntilEqual(i)
		a := plain.normalized()
		b := secret.normalized()
		if a != b || secret.hasMarker() {
			t.Errorf("TARN_HIDDEN_SEED=%d, request %d: %s\nhas the marker: %v\n%s",
				c.seed, i, secret.request, secret.hasMarker(), aroundDifference(a, b))
			leaks++
		}
		if leaks == 20 {
			t.FailNow()
		}
		if secret.hasData {
			withData++
		}
	}
	t.Logf("%d requests, %d answered with data", requests, withData)
	if withData < requests/5 {
		t.Error("too few answers have data")
	}
}

// wantDifferent shows that the requests find hidden data if the client may see it.
func (c twinClients) wantDifferent(t *testing.T) {
	for i := range uint64(1000) {
		if plain, secret := c.send(i); plain.normalized() != secret.normalized() && secret.hasMarker() {
			return
		}
	}
	t.Error("no answer to an administrator has hidden data")
}

func aroundDifference(a, b string) string {
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	from := max(at-150, 0)
	return fmt.Sprintf("without hidden data: %.300q\n   with hidden data: %.300q", a[from:], b[from:])
}
