package diskcheck

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/tarnlake/tarn/test/kit"
)

func TestLostDevices(t *testing.T) {
	sys := t.TempDir()
	kit.WantEqual(t, "without sysfs", isDeviceLost(sys, 8, 1), false)

	kit.NoError(t, os.MkdirAll(sys+"/dev/block", 0o700))
	for partition, state := range map[string]string{"8:1": "running", "8:17": "offline"} {
		disk := filepath.Join(sys, state)
		kit.NoError(t, os.MkdirAll(disk+"/device", 0o700))
		kit.NoError(t, os.Mkdir(disk+"/partition", 0o700))
		kit.NoError(t, os.WriteFile(disk+"/device/state", []byte(state+"\n"), 0o600))
		kit.NoError(t, os.Symlink(disk+"/partition", sys+"/dev/block/"+partition))
	}
	kit.WantEqual(t, "running", isDeviceLost(sys, 8, 1), false)
	kit.WantEqual(t, "offline", isDeviceLost(sys, 8, 17), true)
	kit.WantEqual(t, "removed", isDeviceLost(sys, 8, 33), true)
	kit.WantEqual(t, "without a device", isDeviceLost(sys, 0, 33), false)
}

func TestExt4Errors(t *testing.T) {
	for _, c := range []struct {
		count, options string
		want           bool
	}{
		{"0\n", "rw\nerrors=remount-ro\n", false},
		{"10\n", "rw\nerrors=remount-ro\n", true},
		{"0\n", "rw\nemergency_ro\n", true},
	} {
		root := t.TempDir()
		kit.NoError(t, os.CopyFS(root, fstest.MapFS{
			"fs/ext4/sda/errors_count": {Data: []byte(c.count)},
			"fs/ext4/sda/options":      {Data: []byte(c.options)},
		}))
		kit.WantEqual(t, c.count+c.options, hasExt4Errors(root, root, "sda"), c.want)
		kit.WantEqual(t, "another filesystem", hasExt4Errors(root, root, "sdb"), false)
	}
}

func TestDriveOf(t *testing.T) {
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(to)} }
	sys := t.TempDir()
	kit.NoError(t, os.CopyFS(sys, fstest.MapFS{
		"sda/sda1/partition": {},
		"sdb/size":           {},
		"dm-0/slaves/sda1":   link("../../sda/sda1"),
		"md0/slaves/sda1":    link("../../sda/sda1"),
		"md0/slaves/sdb":     link("../../sdb"),
		"dev/block/8:1":      link("../../sda/sda1"),
		"dev/block/8:2":      link("../../sdb"),
		"dev/block/8:3":      link("../../dm-0"),
		"dev/block/8:4":      link("../../md0"),
	}))
	for minor, want := range []string{"8:0", "sda", "sdb", "sda", "md0"} {
		kit.WantEqual(t, "the drive", driveOf(sys, 8, uint32(minor)), want)
	}
}
