package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tarnlake/tarn/client"
)

// StartCluster starts nodes on loopback, with their lakes below dir, and waits until all are voters. The caller must close the
// returned nodes, also after an error.
func StartCluster(ctx context.Context, bin, dir string, size, threads int) (nodes []*Node, err error) {
	first := filepath.Join(dir, "0")
	if out, err := exec.CommandContext(ctx, bin, "cluster", "init", "--dir", first).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}

	var join []string
	for i := range size {
		listen := fmt.Sprintf("127.%d.%d.%d:7460", 100+os.Getpid()>>8%100, os.Getpid()%256, i+1)
		n := &Node{bin: bin, cert: filepath.Join(first, "admin.pem")}
		if err := n.start(ctx, filepath.Join(dir, fmt.Sprint(i)), threads, append(join, "--listen", listen, "--name", fmt.Sprint("n", i))); err != nil {
			return nodes, err
		}
		nodes = append(nodes, n)
		if i == 0 {
			token, err := n.Run(ctx, "cluster", "token", "--uses", fmt.Sprint(size-1), "--for", "1h")
			if err != nil {
				return nodes, err
			}
			join = []string{"--join", n.Addr, "--token", strings.TrimSpace(token)}
		}
	}
	return nodes, nodes[0].awaitVoters(ctx, size)
}

func (n *Node) awaitVoters(ctx context.Context, count int) error {
	for range 600 {
		list, err := n.Run(ctx, "node", "list")
		if err != nil || strings.Count(list, "voter")+strings.Count(list, "leader") >= count {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("the nodes have not become voters")
}

// dial connects the node's client, with the administrator's certificate in a cluster.
func (n *Node) dial(ctx context.Context) (*client.Client, error) {
	if n.cert == "" {
		return client.Dial(ctx, n.Addr)
	}
	cert, err := os.ReadFile(n.cert)
	if err != nil {
		return nil, err
	}
	return client.Dial(ctx, n.Addr, client.WithCertificate(cert))
}
