package replica

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/daemon/catalog/protocols"
)

// The protocol marker is an empty file in Config.Dir, such as "protocol-2". A replica creates it before any reader sees
// that the cluster has finalized an upgrade, and never removes it. So an older build refuses the directory before it
// meets a log entry or a snapshot that it would take for damage. Protocol 1 has no marker.
const protocolMarker = "protocol-%d"

// CheckProtocol returns fault.Unsupported if the catalog in dir belongs to a cluster whose protocol is too new for a
// build. It changes nothing, and needs no key. A missing or unreadable directory is no error.
func CheckProtocol(dir string, build protocols.ProtocolRange) error {
	return build.Understands("the lake in "+filepath.Dir(dir), MarkedProtocol(dir))
}

// MarkedProtocol returns the newest protocol that has a marker in dir, or 0.
func MarkedProtocol(dir string) (newest protocols.Protocol) {
	entries, _ := os.ReadDir(dir) // whoever opens the catalog reports an error
	for _, e := range entries {
		var marked protocols.Protocol
		if _, err := fmt.Sscanf(e.Name(), protocolMarker, &marked); err == nil {
			newest = max(newest, marked)
		}
	}
	return newest
}

// markProtocol durably creates the marker of a protocol.
func markProtocol(dir string, p protocols.Protocol) error {
	if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf(protocolMarker, p)), nil, 0o600); err != nil {
		return err
	}
	return syncDir(dir)
}
