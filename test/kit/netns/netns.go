// Package netns gives each node of a test a network namespace, and partitions the network between them. It needs root.
package netns

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Network is a bridge with a namespace for each node, all on one subnet that
// this machine uses for nothing else. The tests themselves sit on the bridge.
type Network struct {
	t      testing.TB
	name   string // of the bridge, and the beginning of all others
	subnet string // "198.18.7."
	cuts   map[[2]int]bool
	blocks [][2]int
}

// choosingSubnet keeps parallel tests from choosing the same subnet.
var choosingSubnet sync.Mutex

// Command returns the path of ip(8), which is not on every user's PATH.
func Command() string {
	if at, err := exec.LookPath("ip"); err == nil {
		return at
	}
	return "/usr/sbin/ip"
}

// Available reports whether this process can create network namespaces. In a container, even root may be unable to.
var Available = sync.OnceValue(func() bool {
	probe := exec.Command(Command(), "link", "add", "probe", "type", "bridge")
	probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	return probe.Run() == nil
})

// Require skips the test unless network namespaces are available.
func Require(t testing.TB) {
	t.Helper()
	if !Available() {
		t.Skip("needs root and the package iproute2, for network namespaces")
	}
}

// New creates a network, whose name has at most 12 bytes. The end of the test removes it.
func New(t testing.TB, name string) *Network {
	t.Helper()
	choosingSubnet.Lock()
	defer choosingSubnet.Unlock()

	n := &Network{t: t, name: name, subnet: freeSubnet(t), cuts: map[[2]int]bool{}}
	n.ip("link", "add", name, "type", "bridge")
	n.removeLater("link", name)
	n.ip("addr", "add", n.subnet+"254/24", "dev", name)
	n.ip("link", "set", name, "up")
	return n
}

// freeSubnet picks one of 198.18.0.0/16, which is set aside for tests.
func freeSubnet(t testing.TB) string {
	t.Helper()
	used, err := exec.Command(Command(), "-o", "-4", "addr").Output()
	if err != nil {
		t.Fatal(err)
	}
	for i := range 250 {
		subnet := fmt.Sprintf("198.18.%d.", (os.Getpid()+i)%250)
		if !strings.Contains(string(used), " "+subnet) {
			return subnet
		}
	}
	t.Fatal("no subnet of 198.18.0.0/16 is free")
	return ""
}

func (n *Network) ip(args ...string) {
	n.t.Helper()
	if out, err := exec.Command(Command(), args...).CombinedOutput(); err != nil {
		n.t.Fatalf("ip %s: %v %s", strings.Join(args, " "), err, out)
	}
}

func (n *Network) removeLater(kind, name string) {
	n.t.Cleanup(func() { _ = exec.Command(Command(), kind, "delete", name).Run() }) // the test may have removed it
}

// Host is the name of a node's namespace, and of its link to the bridge.
func (n *Network) Host(i int) string { return fmt.Sprintf("%s-%d", n.name, i) }

// Address is the IP address of a node.
func (n *Network) Address(i int) string { return fmt.Sprintf("%s%d", n.subnet, i+1) }

// Plug adds the namespace of a node.
func (n *Network) Plug(i int) {
	n.t.Helper()
	at := n.Host(i)
	n.ip("netns", "add", at)
	n.removeLater("netns", at)
	n.ip("link", "add", at, "type", "veth", "peer", "name", "eth0", "netns", at)
	n.removeLater("link", at) // the kernel removes a namespace's links asynchronously
	n.ip("link", "set", at, "master", n.name, "up")
	n.ip("-n", at, "link", "set", "lo", "up")
	n.ip("-n", at, "addr", "add", n.Address(i)+"/24", "dev", "eth0")
	n.ip("-n", at, "link", "set", "eth0", "up")
}

// Isolate takes a node's link down: nobody reaches it, the tests neither.
func (n *Network) Isolate(i int) { n.ip("link", "set", n.Host(i), "down") }

// Rejoin takes it up again.
func (n *Network) Rejoin(i int) { n.ip("link", "set", n.Host(i), "up") }

// Cut drops all that one node sends to another: its frames go to a machine
// that is not there. What comes back still arrives. (A blackhole route would
// tell the sender.)
func (n *Network) Cut(from, to int) {
	n.ip("-n", n.Host(from), "neigh", "replace", n.Address(to), "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud",
		"permanent")
	n.cuts[[2]int{from, to}] = true
}

// Block drops what one node sends to the cluster's port of another, as a firewall does. So it cannot call that node,
// but can be called by it, and gossip works.
func (n *Network) Block(from, to int) {
	nowhere := n.subnet + "253"
	n.ip("-n", n.Host(from), "neigh", "replace", nowhere, "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud",
		"permanent")
	n.ip("-n", n.Host(from), "route", "replace", "default", "via", nowhere, "table", blockTable)
	n.changeBlock("add", from, to)
	n.blocks = append(n.blocks, [2]int{from, to})
}

// blockTable is the routing table of blocked packets.
const blockTable = "7"

func (n *Network) changeBlock(verb string, from, to int) {
	n.ip("-n", n.Host(from), "rule", verb, "to", n.Address(to), "ipproto", "tcp", "dport", "7460", "table", blockTable)
}

// Split cuts both ways between two sides. The tests still reach both.
func (n *Network) Split(some, others []int) {
	for _, a := range some {
		for _, b := range others {
			n.Cut(a, b)
			n.Cut(b, a)
		}
	}
}

// Heal takes back all cuts and blocks.
func (n *Network) Heal() {
	for c := range n.cuts {
		n.ip("-n", n.Host(c[0]), "neigh", "delete", n.Address(c[1]), "dev", "eth0")
	}
	clear(n.cuts)
	for _, b := range n.blocks {
		n.changeBlock("delete", b[0], b[1])
	}
	n.blocks = nil
}
