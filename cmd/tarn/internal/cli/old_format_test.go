package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestOldFormat: each command rejects a node directory, a disk or a checkpoint of a build before
// 0.1.0, and changes nothing in it.
func TestOldFormat(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	testnode.Start(t, daemon.Config{Dir: filepath.Join(c.dir, "new")}).Stop()
	c.write("old/node/node.json", `{"format_version":1,"node":"n","cluster":"c","disks":[{"id":"d","path":"../disk",`+
		`"tier":"hot"}],"settled":true}`)
	c.write("old/node/node.json.tmp", "unfinished")
	c.write("old/disk/medium.json", `{"format":"tarn medium","version":1,"medium":"d","cluster":"c","checksum":"0"}`)
	c.write("old/disk/tmp/00000001-00000001.seg", "unfinished")
	c.write("old/checkpoint", "TARNCAT\x01")
	before := describeFiles(t, filepath.Join(c.dir, "old"))

	const listen = " --listen 127.0.0.1:0 --http none"
	for object, commands := range map[string][]string{
		"node directory @old/node": {
			"server --dir @old/node" + listen,
			"cluster init --dir @old/node",
			"fsck --dir @old/node",
			"checkpoint export --dir @old/node @copy",
			"recover --yes --dir @old/node",
			"recover --yes --rejoin --dir @old/node",
			"recover --yes --from-disks --dir @old/node",
			"recover --yes --from-checkpoint @old/checkpoint --dir @old/node",
		},
		"disk @old/disk": {
			"server --dir @new --disk @old/disk" + listen,
			"server --dir @old/disk" + listen,
			"disk add @old/disk",
			"disk undelete @old/disk",
			"fsck --dir @new --disk @old/disk",
			"recover --yes --from-disks --dir @empty --disk @old/disk",
		},
	} {
		for _, command := range commands {
			c.run(strings.Fields(command)...).fails(
				3, object, "before Tarn 0.1.0", "left unchanged", "tarn backup restore",
			)
		}
	}
	c.run("recover", "--yes", "--from-checkpoint", "@old/checkpoint", "--dir", "@new").
		fails(11, "@old/checkpoint", "before Tarn 0.1.0")

	if after := describeFiles(t, filepath.Join(c.dir, "old")); after != before {
		t.Errorf("the old files have changed:\n%s\nwant\n%s", after, before)
	}
}

// describeFiles returns the path, mode, time and content of everything below dir.
func describeFiles(t *testing.T, dir string) string {
	var text strings.Builder
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			content, _ := os.ReadFile(path) // none for a directory
			fmt.Fprintf(&text, "%s %v %v %q\n", path, info.Mode(), info.ModTime(), content)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}
