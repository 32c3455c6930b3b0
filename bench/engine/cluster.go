package engine

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// StartCluster starts nodes on loopback, with their lakes below dir, and waits until all are voters. The caller must
// close the returned nodes, also after an error.
func StartCluster(ctx context.Context, bin, dir string, size, threads int) ([]*Node, error) {
	return StartClusterWith(ctx, bin, dir, size, threads, func(int) []string { return nil })
}

// StartClusterWith is StartCluster with further flags for each node. Node i has the directory dir/i.
func StartClusterWith(
	ctx context.Context, bin, dir string, size, threads int, flagsOf func(node int) []string,
) (nodes []*Node, err error) {
	first := testproc.Config{Program: bin, Dir: filepath.Join(dir, "0")}
	cert, err := first.InitCluster()
	if err != nil {
		return nil, err
	}

	for i := range size {
		var flags []string
		if i > 0 {
			flags, err = testproc.JoinFlags(ctx, nodes[0].Client, nodes[0].Addr)
			if err != nil {
				return nodes, err
			}
		}
		flags = append(flags, "--listen", kit.Loopback()+":7460", "--name", fmt.Sprint("n", i))
		flags = append(flags, flagsOf(i)...)
		n := &Node{bin: bin, cert: cert}
		if err := n.start(ctx, filepath.Join(dir, fmt.Sprint(i)), threads, flags); err != nil {
			return nodes, err
		}
		nodes = append(nodes, n)
	}
	return nodes, testproc.AwaitVoters(ctx, nodes[0].Client, size)
}
