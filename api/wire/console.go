package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions for the console. None needs a quorum: the lists come from the catalog replica of the node that answers, and
// may be outdated.
var (
	ActionConsoleLink = declareByGrants[None, ConsoleLink]("tarn.console.link", credential.Reader, retry,
		"create a login link for the console")
	ActionKnownNodes = declare[None, NodeList]("tarn.node.known", credential.Reader, retry,
		"list nodes, also without a quorum")
	ActionKnownDisks = declare[None, DiskList]("tarn.disk.known", credential.Reader, retry,
		"list disks, also without a quorum")
)

// ConsoleLink is a URL that logs a browser in to the console of one node, once, with the rights of the caller.
type ConsoleLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}
