package netns

import (
	"net"
	"os"
	"testing"
)

// Loopback silences ports of loopback addresses, for a test process that has a network namespace to itself.
type Loopback struct{ network Network }

// OwnLoopback sets up the new namespace of a process under "unshare --net". Anywhere else it changes nothing, and
// returns nil.
func OwnLoopback(t testing.TB) *Loopback {
	if lo, err := net.InterfaceByName("lo"); err != nil || lo.Flags&net.FlagUp != 0 {
		return nil
	}

	l := &Loopback{Network{t: t}}
	ip := l.network.ip
	ip("link", "set", "lo", "up")
	ip("link", "add", "void", "type", "veth", "peer", "name", "void-end") // whose end stays down
	ip("link", "set", "void", "arp", "off", "up")
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/void/route_localnet", []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	ip("route", "add", "default", "dev", "void", "src", "127.0.0.1", "table", blockTable)
	ip("rule", "add", "priority", "10", "table", "local") // so that other rules can come first
	ip("rule", "delete", "priority", "0")
	return l
}

// Block drops all that is sent to the cluster's port of a node. The node can still call out, and gossip.
func (l *Loopback) Block(address string) (heal func()) {
	change := func(verb string) {
		l.network.ip("rule", verb, "priority", "5", "to", address, "ipproto", "tcp", "dport", "7460",
			"table", blockTable)
	}
	change("add")
	return func() { change("delete") }
}
