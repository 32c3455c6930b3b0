package fuse

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"golang.org/x/sys/unix"
)

const containerHint = "in a container: run it with --device /dev/fuse --cap-add SYS_ADMIN"

// canMount checks the prerequisites of a FUSE mount, and returns an error with a hint if one is missing.
func canMount() error {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0) // fusermount3 also opens it with the user's permissions
	if errors.Is(err, fs.ErrPermission) {
		return fault.Errorf(fault.Unsupported, "user %d may not use FUSE: %w", os.Geteuid(), err).
			WithHint("sudo chmod 666 /dev/fuse   (%s)", containerHint)
	}
	if err != nil {
		return fault.Errorf(fault.Unsupported, "this machine has no /dev/fuse: %w", err).
			WithHint("modprobe fuse   (%s)", containerHint)
	}
	device.Close()

	if os.Geteuid() == 0 {
		return nil
	}
	if _, err := exec.LookPath(fusermount); err != nil {
		return fault.Errorf(fault.Unsupported, "mounting as a user other than root needs %s: %w", fusermount, err).
			WithHint("sudo apt-get install fuse3")
	}
	return nil
}

// explainMountFailure adds the reason and a hint to the error of a mount that the system has refused.
func explainMountFailure(point string, opts Options, err error) error {
	reason := strings.TrimSpace(err.Error())
	hint := "mounting needs the capability CAP_SYS_ADMIN; " + containerHint
	if os.Geteuid() != 0 {
		hint = fusermount + " must be setuid root, and permitted by NoNewPrivileges and AppArmor; " + containerHint
		if message := fusermountMessage(point, opts); message != "" {
			reason = message
		}
	}

	switch {
	case strings.Contains(reason, "user_allow_other"):
		hint = "add the line user_allow_other to /etc/fuse.conf, or omit --allow-other"
	case strings.Contains(reason, "mountpoint"):
		hint = "mount on a directory that you own and may write"
	}
	return fault.Errorf(fault.Unsupported, "cannot mount %s: %s", point, reason).WithHint("%s", hint)
}

// fusermountMessage repeats a failed mount to get the message of fusermount3, because go-fuse reports only its exit
// status. It returns "" if there is none.
func fusermountMessage(point string, opts Options) string {
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	theirs := os.NewFile(uintptr(sockets[1]), "socket")
	defer theirs.Close()

	options := "ro"
	if opts.AllowOther {
		options += ",allow_other"
	}
	cmd := exec.Command(fusermount, "-o", options, "--", point)
	cmd.Env = []string{"_FUSE_COMMFD=3"}
	cmd.ExtraFiles = []*os.File{theirs}
	message, err := cmd.CombinedOutput()
	unix.Close(sockets[0]) // ends the connection of a successful mount, which nobody serves
	if err == nil {
		_ = unmountOnce(point, true) // the caller reports the first failure
	}
	return strings.TrimSpace(string(message))
}
