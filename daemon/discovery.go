package daemon

import (
	"context"
	"crypto/tls"
	"io"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
)

// discoveryJob returns the job that brings nodes back into gossip after a start or a network partition. It tries their
// last known addresses, and the seed: the node at Config.Join.Address. One seed is enough if all addresses have
// changed.
func (w *clusterNetwork) discoveryJob() job.Job {
	unheard := map[string]int{}
	return job.Job{Name: "discovery", Every: maintainInterval, Run: func(ctx context.Context) error {
		w.discover(ctx)
		w.warnOfUnheard(unheard)
		return nil
	}}
}

// unheardRounds is a minute of discovery, or more.
const unheardRounds = int(time.Minute / maintainInterval)

// warnOfUnheard logs each node that stays up in the catalog, but is not alive in gossip. rounds counts the calls for
// which that has been so, by node.
func (w *clusterNetwork) warnOfUnheard(rounds map[string]int) {
	for _, n := range w.view().Topology.Nodes() {
		if n.State != topology.NodeUp || w.aliveAt(n.ID) != "" {
			delete(rounds, n.ID)
			continue
		}
		rounds[n.ID]++
		if rounds[n.ID] == unheardRounds {
			w.cfg.Logger.Warn("a node is up, but does not answer in gossip", "node", n.ID, "address", n.Gossip,
				"hint", "open that port for UDP and TCP; if the address is wrong, start that node with --gossip")
		}
	}
}

// discoveryTime limits the lookup of an address, and the exchange with a seed.
const discoveryTime = 5 * time.Second

func (w *clusterNetwork) discover(ctx context.Context) {
	others := w.known.NodesExcept(w.node)
	missing := slices.DeleteFunc(slices.Clone(others), func(node string) bool { return w.aliveAt(node) != "" })
	if len(missing) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, discoveryTime)
	defer cancel()
	var attempts contain.WaitGroup // an address without a machine takes seconds to fail
	defer attempts.Wait()

	isCutOff := len(missing) == len(others) || w.catalog.Load().Leader() == ""
	if isCutOff {
		for _, address := range w.known.GossipAddresses(w.node) {
			attempts.Go(func() { w.joinGossip(ctx, address) })
		}
	}

	seed := w.cfg.Join.Address
	if seed == "" || w.isInGossip(seed) {
		return
	}
	address, err := w.askSeed(ctx, seed)
	if err != nil {
		w.cfg.Logger.Debug("the node of --join does not answer", "address", seed, "error", err)
		return
	}
	w.joinGossip(ctx, address)
}

// isInGossip reports whether an address is either port of a node that is alive in gossip, including this node.
func (w *clusterNetwork) isInGossip(address string) bool {
	return slices.ContainsFunc(w.gossip.Members(), func(m gossip.Member) bool {
		return m.State == gossip.Alive && (m.Address == address || m.Addr.String() == address)
	})
}

func (w *clusterNetwork) joinGossip(ctx context.Context, address string) {
	if w.isInGossip(address) {
		return
	}
	if _, err := w.gossip.Join(ctx, address); err != nil {
		w.cfg.Logger.Debug("a node does not answer in gossip", "address", address, "error", err)
	}
}

// maxAddressBytes limits the answer of a seed.
const maxAddressBytes = 255

// askSeed returns the gossip address of the node at an address, which must have a certificate of this cluster.
func (w *clusterNetwork) askSeed(ctx context.Context, seed string) (string, error) {
	raw, err := w.cfg.Sockets.DialContext(ctx, "tcp", seed)
	if err != nil {
		return "", err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()

	conn := tls.Client(raw, w.side.Client(auth.ProtocolSeed, ""))
	address, err := io.ReadAll(io.LimitReader(conn, maxAddressBytes))
	return string(address), err
}

// serveSeed answers askSeed until the port closes. It needs neither a leader nor a current catalog.
func (w *clusterNetwork) serveSeed() {
	port := w.splitter.Listener(auth.ProtocolSeed)
	for {
		conn, err := port.Accept()
		if err != nil {
			return
		}
		if caller, known := conn.(*auth.Conn).Peer(); known && caller.Role == auth.Node {
			_ = conn.SetDeadline(time.Now().Add(discoveryTime))
			_, _ = io.WriteString(conn, w.gossip.Addr()) // the caller tries again
		}
		conn.Close()
	}
}
