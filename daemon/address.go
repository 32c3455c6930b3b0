package daemon

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
)

// advertisedAddress returns the address that others dial: Config.Advertise, or the listener's address, or an address of
// the machine if the node listens on all interfaces. Of these, it takes the first that is in preferred.
func advertisedAddress(cfg Config, l net.Listener, preferred ...string) string {
	if cfg.Advertise != "" {
		return cfg.Advertise
	}
	addr, ok := l.Addr().(*net.TCPAddr)
	if !ok || !addr.IP.IsUnspecified() {
		return l.Addr().String()
	}
	return netip.AddrPortFrom(chooseIP(machineIPs(), preferred...), uint16(addr.Port)).String()
}

// machineIPs returns the addresses of this machine that another machine may reach.
func machineIPs() (all []netip.Addr) {
	addrs, _ := net.InterfaceAddrs() // after an error, the loopback address is used
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			all = append(all, prefix.Addr())
		}
	}
	return all
}

// chooseIP returns the first preferred host:port's address that the machine has, or else its first one, IPv4 before
// IPv6, or else the loopback address.
func chooseIP(machine []netip.Addr, preferred ...string) netip.Addr {
	for _, text := range preferred {
		if at, err := netip.ParseAddrPort(text); err == nil && slices.Contains(machine, at.Addr()) {
			return at.Addr()
		}
	}
	if len(machine) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return machine[max(0, slices.IndexFunc(machine, netip.Addr.Is4))]
}

// routeToSeed returns the local address of connections to the node of --join, or "". It sends no packet to that node.
func routeToSeed(cfg Config) string {
	if cfg.Join.Address == "" || !isOnAllInterfaces(cfg.Listen) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), discoveryTime)
	defer cancel()
	conn, err := cfg.Sockets.DialContext(ctx, "udp", cfg.Join.Address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.LocalAddr().String()
}

func isOnAllInterfaces(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "" || net.ParseIP(host).IsUnspecified()
}

// isLocalOnly reports whether an address leads each caller to its own machine. Other names are not resolved, because
// each machine may resolve them differently.
func isLocalOnly(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback() || isOnAllInterfaces(address)
}

// checkReachable refuses the address of a node whose cluster spans several machines, if it works only on one.
func checkReachable(node, address string) error {
	if !isLocalOnly(address) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "node %s has the address %s, which other machines cannot reach",
		node, address).
		WithHint("start node %s with an address of its machine in --listen or --advertise; then join again", node)
}

// gossipAdvertised returns the gossip address for other nodes, or "" if it equals the bind address. Gossip carries only
// IP addresses, and Debian resolves a machine's own name to 127.0.1.1. So a name without another address stands for
// fallback.
func gossipAdvertised(cfg Config, address string, fallback netip.Addr, lookup func(string) ([]net.IP, error)) string {
	_, port, err := net.SplitHostPort(cfg.Gossip)
	if err != nil || port == "0" || !isOnAllInterfaces(cfg.Gossip) {
		return ""
	}

	host, _, _ := net.SplitHostPort(address)
	ips, err := lookup(host)
	if err != nil || isLocalOnly(address) { // package gossip reports the error
		return net.JoinHostPort(host, port)
	}
	if i := slices.IndexFunc(ips, func(ip net.IP) bool { return !ip.IsLoopback() }); i >= 0 {
		return net.JoinHostPort(ips[i].String(), port)
	}
	return net.JoinHostPort(fallback.String(), port)
}
