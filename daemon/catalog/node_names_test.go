package catalog

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

var misnomers = []string{" ", "x\ny", "\x1b[31mred", "-x", "*", "a b", "a/b", "é", ".", strings.Repeat("x", 65)}

// TestNodeNames: the catalog knows nodes and zones by words that can be typed.
func TestNodeNames(t *testing.T) {
	w := newWorld(t)
	w.must(Command{Change: &RegisterNode{Node: "a", Name: "rack-1.Example_2@x", Zone: "eu-west-1a"}})
	for _, bad := range append(misnomers, "") {
		w.refuse(Command{Change: &RegisterNode{Node: "b", Name: bad}}, fault.InvalidArgument)
	}
	for _, bad := range misnomers {
		w.refuse(Command{Change: &RegisterNode{Node: "b", Name: "b", Zone: bad}}, fault.InvalidArgument)
	}
	w.must(Command{Change: &RegisterNode{Node: "b", Name: strings.Repeat("x", 64)}})
}

// TestReusedNodeNameIsUnique: after a node has taken the name of an evicted node, no other node can have it.
func TestReusedNodeNameIsUnique(t *testing.T) {
	w := newWorld(t)
	w.must(Command{Change: &RegisterNode{Node: "a", Name: "x"}})
	w.must(Command{Change: &SetNodeState{Node: "a", State: topology.NodeLost}})
	w.must(Command{Change: &RegisterNode{Node: "b", Name: "x"}})
	w.refuse(Command{Change: &RegisterNode{Node: "c", Name: "x"}}, fault.Conflict)
	w.refuse(Command{Change: &RegisterNode{Node: "a", Name: "x"}}, fault.Conflict)
	w.must(Command{Change: &RegisterNode{Node: "b", Name: "x"}})
}
