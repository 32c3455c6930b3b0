package daemon

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/private"
)

// TLSFiles are the paths of PEM files for a protocol server in another process.
type TLSFiles struct {
	Authorities string // the cluster's CA certificates
	Server      string // a certificate for this machine's names and addresses, and its private key
}

// ExportTLS writes the TLS files, and keeps them current until the node stops: the certificate is renewed before it
// expires, and both files follow a rotation of the authority. secured is false for a node without TLS, which has no
// files. Call it once.
func (n *Node) ExportTLS() (files TLSFiles, secured bool, err error) {
	if n.network == nil {
		return files, false, nil
	}

	e := &tlsExport{
		node:  n,
		files: TLSFiles{filepath.Join(n.cfg.Dir, "sql-ca.pem"), filepath.Join(n.cfg.Dir, "sql.pem")},
	}
	renewal := job.Job{Name: "sql-certificate", Delay: time.Second, Every: time.Second, Run: e.refresh}
	if n.keys.Keys != nil { // the other process cannot decrypt the private key, so it stays in memory
		dir, err := private.Dir(memoryFS, "tarn-"+n.id.Node)
		if err != nil {
			return files, true, err
		}
		e.files.Server = filepath.Join(dir, "sql.pem")
		renewal.Release = func() { _ = os.RemoveAll(dir) } // the next start replaces the file
	}

	if err := e.refresh(n.background); err != nil {
		return files, true, err
	}
	n.engine.Jobs.Start(n.background, renewal)
	return e.files, true, nil
}

const memoryFS = "/dev/shm"

// tlsExport remembers the state from which the TLS files were written.
type tlsExport struct {
	node     *Node
	files    TLSFiles
	roots    []byte
	rotation auth.Rotation
	renewAt  time.Time
}

// refresh writes the files again if the authorities have changed, or the certificate is due for renewal.
func (e *tlsExport) refresh(context.Context) error {
	trust := e.node.engine.Catalog.View().Trust()
	roots, err := trust.Roots()
	if err != nil {
		return err
	}
	now := e.node.clock.Now()
	sameAuthorities := bytes.Equal(roots.PEM(), e.roots) && trust.Rotation == e.rotation
	if sameAuthorities && now.Before(e.renewAt) {
		return nil
	}

	if err := e.writeFiles(trust, roots, now); err != nil {
		return fmt.Errorf("writing the certificate for SQL clients: %w", err)
	}

	e.roots = roots.PEM()
	e.rotation = trust.Rotation
	e.renewAt = now.Add(auth.NodeLife / 2)
	return nil
}

func (e *tlsExport) writeFiles(trust auth.State, roots *auth.Roots, now time.Time) error {
	server, err := trust.IssueServer(now, e.node.hostNames())
	if err != nil {
		return err
	}
	if err := nodedir.ReplaceFile(e.files.Server, server, 0o600); err != nil {
		return err
	}
	return nodedir.ReplaceFile(e.files.Authorities, roots.PEM(), 0o600)
}

// hostNames returns the names and IP addresses under which clients may reach this machine.
func (n *Node) hostNames() []string {
	machine, _ := os.Hostname()
	advertised, _, _ := net.SplitHostPort(n.cfg.Advertise)
	listening, _, _ := net.SplitHostPort(n.cfg.Listen)
	names := append([]string{"localhost", machine, advertised, listening}, n.cfg.HTTPHosts...)

	addresses, _ := net.InterfaceAddrs() // without them, clients must use a name
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok {
			names = append(names, network.IP.String())
		}
	}

	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		// X.509 allows only ASCII
		isInvalid := func(r rune) bool { return r <= ' ' || r > '~' }
		return name == "" || strings.ContainsFunc(name, isInvalid)
	})
}
