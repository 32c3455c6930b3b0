package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit/testproc"
)

// isolatedMount runs in a mount namespace of its own, with private copies of the device and the configuration of FUSE.
const isolatedMount = `
mount -t tmpfs tmpfs /mnt
cd /mnt
mknod -m 666 device c 10 229
touch tarn fuse.conf
mount --bind "$0" tarn
mount --bind device /dev/fuse
mount --bind fuse.conf /etc/fuse.conf
install -d -o 65534 home home/own
mkdir foreign
export HOME=/mnt/home XDG_CACHE_HOME= XDG_STATE_HOME= XDG_CONFIG_HOME=
nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
trap 'umount -q home/own foreign || true' EXIT
`

func TestFailedMountExplainsItself(t *testing.T) {
	t.Parallel()
	testproc.RequireFUSE(t)
	if exec.Command("unshare", "--mount", "setpriv", "fusermount3", "-V").Run() != nil {
		t.Skip("needs root, and the packages util-linux and fuse3")
	}
	n := testproc.Start(t, "--allow-users", "all")
	const mount = " ./tarn mount --background "
	for command, want := range map[string]string{
		"chmod 600 device; nobody" + mount + "home/own":                        "chmod 666 /dev/fuse",
		"nobody" + mount + "home/own --allow-other":                            "add the line user_allow_other",
		"nobody" + mount + "foreign":                                           "a directory that you own",
		"nobody --no-new-privs" + mount + "home/own":                           "must be setuid root",
		"HOME=/mnt/root setpriv --bounding-set -sys_admin" + mount + "foreign": "needs the capability CAP_SYS_ADMIN",
	} {
		cmd := exec.Command("unshare", "--mount", "sh", "-ec", isolatedMount+command, testproc.Tarn)
		cmd.Env = append(os.Environ(), "TARN_ADDR="+n.Addr)
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) || strings.Contains(string(out), "exited with code") {
			t.Errorf("%s: %v\n%swant %q", command, err, out, want)
		}
	}
}
