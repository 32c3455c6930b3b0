package daemon

import (
	"net"
	"net/netip"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestChooseIP(t *testing.T) {
	six := netip.MustParseAddr("fd00::1")
	all := []netip.Addr{six, netip.MustParseAddr("172.17.0.1"), netip.MustParseAddr("10.0.0.1")}
	kit.WantEqual(t, "no network", chooseIP(nil).String(), "127.0.0.1")
	kit.WantEqual(t, "only IPv6", chooseIP(all[:1]), six)
	kit.WantEqual(t, "both", chooseIP(all), all[1])
	kit.WantEqual(t, "the route to the cluster", chooseIP(all, "", "10.0.0.1:5000"), all[2])
	kit.WantEqual(t, "the saved address", chooseIP(all, "[fd00::1]:7460", "10.0.0.1:5000"), six)
	kit.WantEqual(t, "a former address", chooseIP(all, "10.9.9.9:7460", "127.0.0.1:5000"), all[1])
}

func TestCheckReachable(t *testing.T) {
	for address, want := range map[string]bool{
		"10.0.0.1:1": true, "[fd00::1]:1": true, "h1:1": true,
		"127.0.1.1:1": false, "[::1]:1": false, "localhost:1": false, "0.0.0.0:1": false,
	} {
		kit.WantEqual(t, address, checkReachable("n1", address) == nil, want)
	}
}

func TestGossipAdvertised(t *testing.T) {
	hosts := map[string][]net.IP{
		"debian":    {net.IPv4(127, 0, 1, 1)},
		"both":      {net.IPv6loopback, net.IPv4(10, 0, 0, 2)},
		"127.0.0.1": {net.IPv4(127, 0, 0, 1)},
	}
	lookup := func(host string) ([]net.IP, error) { return hosts[host], nil }
	for host, want := range map[string]string{"debian": "10.0.0.1", "both": "10.0.0.2", "127.0.0.1": "127.0.0.1"} {
		got := gossipAdvertised(Config{Gossip: "0.0.0.0:7462"}, host+":7460", netip.MustParseAddr("10.0.0.1"), lookup)
		kit.WantEqual(t, host, got, want+":7462")
	}
}
