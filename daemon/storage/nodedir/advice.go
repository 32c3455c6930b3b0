package nodedir

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/crypt"
)

// CommandLine completes a command that opens the node in dir, such as "tarn recover --rejoin". master may be nil.
func CommandLine(command string, master crypt.Master, dir string) string {
	arguments := []string{"--dir", dir}
	if master != nil {
		arguments = append(arguments, "--master-key", crypt.SourceOf(master))
	}
	return fault.Command(command, arguments...)
}

// CatalogAdvice returns the cure for a damaged Raft log or snapshot of the node in dir. An older copy of the files is
// no cure: the node could vote twice in one term, and forget entries that it has confirmed.
func (id Identity) CatalogAdvice(keys *crypt.Keyring, master crypt.Master, dir string) string {
	if id.WasSoleVoter(keys, dir) {
		return CommandLine("tarn recover --from-disks", master, dir) +
			"; no other node votes, so this returns to the newest intact state on the disks, after a preview"
	}
	return CommandLine("tarn recover --rejoin", master, dir) +
		"; the next start then copies the catalog from the leader. " +
		"If the other nodes cannot elect one, see tarn recover --help instead"
}

// WasSoleVoter reports whether the node in dir was the only voter when it last ran. It does not need the Raft log.
func (id Identity) WasSoleVoter(keys *crypt.Keyring, dir string) bool {
	if !id.Secured {
		return true
	}
	peers, err := LoadKnownPeers(keys, dir)
	return err == nil && (peers.known.IsSoleVoter || len(peers.NodesExcept(id.Node)) == 0)
}
