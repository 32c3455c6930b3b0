package formats

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/lakediff"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// A golden lake is two files: NAME.tar.zst has a stopped cluster of one node with its vaults and secrets, and NAME.json
// has its expectation. Those of earlier releases never change, so members of these types may only be added.

// expectation is what a lake must contain.
type expectation struct {
	Time    time.Time         `json:"time"` // shortly after the last write; the tests' clock starts here
	Answers []answer          `json:"answers"`
	Files   []file            `json:"files,omitempty"`
	Topics  map[string]string `json:"topics,omitempty"` // see kafkatest.Client.Log
	Objects lakediff.Lake     `json:"objects"`

	Nodes []addresses `json:"nodes,omitempty"` // only of a golden cluster
}

// answer is a query with its result; see testnode.TrySQL and abridged.
type answer struct {
	SQL       string `json:"sql"`
	Rows      string `json:"rows"`
	IsForUser bool   `json:"for_user,omitempty"` // the user ana asks, instead of the administrator
}

// file is an object in the bucket.
type file struct {
	Key     string `json:"key"`
	Version *int64 `json:"version,omitempty"` // nil: the current one
	Content string `json:"content"`           // see abridged
}

// secrets are those of a golden lake, and protect nothing else.
type secrets struct {
	Admin     []byte `json:"admin"`
	UserToken string `json:"user_token"`
	VaultKey  string `json:"vault_key,omitempty"` // set if the lake and its backups are encrypted
}

const (
	backupVault  = "shelf"
	archiveVault = "tape"
	disks        = 4
)

// lake is the files of a golden lake in a directory.
type lake struct {
	root string
	secrets
}

func (l *lake) path(name string) string { return filepath.Join(l.root, name) }

// master returns nil for a lake without encryption.
func (l *lake) master() crypt.Master {
	if _, err := os.Stat(l.path("master.key")); err != nil {
		return nil
	}
	return crypt.KeyFile(l.path("master.key"))
}

// cluster returns a stopped cluster whose node has a directory of the lake. It merges only with a target, in bytes.
func (l *lake) cluster(t *testing.T, dir string, mergeTarget int64) *testnode.Cluster {
	return &testnode.Cluster{
		T: t,
		Config: daemon.Config{
			Keys:        keystore.Config{Master: l.master()},
			VaultRoots:  []string{l.root},
			Kafka:       daemon.KafkaConfig{Listen: "127.0.0.1:9092"},
			MergeTarget: mergeTarget,
			NoMerge:     mergeTarget == 0,
		},
		Disks: disks,
		Dirs:  []string{l.path(dir)},
		Nodes: make([]*testnode.Node, 1),
		Admin: l.Admin,
	}
}

// start starts the lake's own node.
func (l *lake) start(t *testing.T) *testnode.Node {
	c := l.cluster(t, "node", 0)
	c.Start(0)
	return c.Nodes[0]
}

// form creates a cluster in a new directory.
func (l *lake) form(t *testing.T, dir string, mergeTarget int64) (n *testnode.Node, admin []byte) {
	c := l.cluster(t, dir, mergeTarget)
	c.Form(1)
	if l.master() != nil {
		keys := kit.Must(crypt.ParseMasterKeys(string(kit.Must(os.ReadFile(l.path("master.key"))))))
		testnode.Call(t, c.Nodes[0].Client, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: keys[0].Proof()})
	}
	return c.Nodes[0], c.Admin
}

// addVaults registers the vaults, or their new locations.
func (l *lake) addVaults(n *testnode.Node) {
	for _, v := range []wire.AddVault{
		{Name: archiveVault, Place: l.path(archiveVault), Durable: true},
		{Name: backupVault, Place: l.path(backupVault), Encrypt: l.VaultKey != "", Key: l.VaultKey},
	} {
		testnode.Call(n.T, n.Client, wire.ActionAddVault, v)
	}
}

// abridged returns a short text as it is, and the SHA-256 of a long one.
func abridged(text string) string {
	if len(text) <= 1000 {
		return text
	}
	return fmt.Sprintf("sha256 %x", sha256.Sum256([]byte(text)))
}

// describe returns the objects of a catalog, without the locations of vaults.
func describe(view *catalog.State) lakediff.Lake {
	objects := lakediff.Describe(view)
	for _, fields := range objects {
		delete(fields, "value.place")
		for path, value := range fields {
			fields[path] = abridged(value)
		}
	}
	return objects
}

func writeJSON(t *testing.T, path string, value any) {
	f := kit.Must(os.Create(path))
	out := json.NewEncoder(f)
	out.SetEscapeHTML(false)
	out.SetIndent("", " ")
	kit.NoError(t, errors.Join(out.Encode(value), f.Close()))
}

func readJSON(t *testing.T, path string, value any) {
	kit.NoError(t, json.Unmarshal(kit.Must(os.ReadFile(path)), value))
}

// pack writes the lake to an archive.
func (l *lake) pack(t *testing.T, path string) {
	writeJSON(t, l.path("secrets.json"), l.secrets)
	for _, ballast := range kit.Must(filepath.Glob(l.path("*/raft/ballast"))) {
		kit.NoError(t, os.RemoveAll(ballast)) // a start creates it again
	}

	f := kit.Must(os.Create(path))
	compressed := kit.Must(zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression)))
	archive := tar.NewWriter(compressed)
	kit.NoError(t, errors.Join(archive.AddFS(os.DirFS(l.root)), archive.Close(), compressed.Close(), f.Close()))
}

// unpack returns a copy of the lake in an archive.
func unpack(t *testing.T, path string) *lake {
	l := &lake{root: t.TempDir()}
	f := kit.Must(os.Open(path))
	defer f.Close()
	content := kit.Must(zstd.NewReader(f, zstd.WithDecoderConcurrency(1)))
	defer content.Close()

	for archive := tar.NewReader(content); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		kit.NoError(t, err)
		if info := header.FileInfo(); info.IsDir() {
			kit.NoError(t, os.Mkdir(l.path(header.Name), info.Mode().Perm()))
		} else {
			kit.NoError(t, os.WriteFile(l.path(header.Name), kit.Must(io.ReadAll(archive)), info.Mode().Perm()))
		}
	}
	readJSON(t, l.path("secrets.json"), &l.secrets)
	return l
}
