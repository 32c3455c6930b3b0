package peer

import (
	"flag"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/formatlist"
)

var update = flag.Bool("update", false, "rewrite testdata/messages.txt")

// TestMessagesKeepTheirMembers pins the JSON that nodes of different releases exchange. A node ignores unknown members,
// so a renamed one would silently be zero.
func TestMessagesKeepTheirMembers(t *testing.T) {
	const path = "testdata/messages.txt"
	list := formatlist.New(func(string) bool { return false })
	list.Add("message", reflect.TypeFor[struct {
		Attach     AttachDisk
		Create     createHeader
		End        endHeader
		Hashes     hashesHeader
		Index      indexHeader
		Join       auth.JoinRequest
		JoinAnswer auth.JoinAnswer
		Manifest   manifestHeader
		Ping       pingHeader
		Pong       Pong
		Range      rangeHeader
		Receipt    receiptHeader
		Reclaim    reclaimHeader
		Segment    segmentHeader
		Trash      trashHeader
		Work       progress.Usage
	}]())
	if *update {
		kit.NoError(t, os.WriteFile(path, []byte(list.String()), 0o644))
	}
	for _, difference := range list.Differences(string(kit.Must(os.ReadFile(path)))) {
		if strings.HasPrefix(difference, "removed") {
			t.Errorf("%s; a released member must keep its name and type", difference)
		} else {
			t.Errorf("%s; if an older node may ignore it, run this test with -update", difference)
		}
	}
}

func TestHandshakeKeepsItsText(t *testing.T) {
	hello := replica.Hello{Lineage: "first", Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 2}, Protocol: 1}
	kit.WantEqual(t, "the handshake", hello.String(), "first 1-2 1")
}
