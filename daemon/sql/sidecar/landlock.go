package sidecar

import (
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The node builds a Landlock ruleset for each process, which enforces it before it has a second thread; see package
// cmd/tarn-sqld/worker. A confined process can open files only in its spill directory, and read the limits of control
// groups. It cannot trace other processes or read their memory, environment or files through /proc. Newer kernels also
// deny it TCP (Linux 6.7), and signals and abstract sockets of other processes (Linux 6.12).

// spillRights are the rights of a process in its spill directory.
const spillRights = unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_WRITE_FILE |
	unix.LANDLOCK_ACCESS_FS_TRUNCATE |
	unix.LANDLOCK_ACCESS_FS_MAKE_REG | unix.LANDLOCK_ACCESS_FS_REMOVE_FILE |
	unix.LANDLOCK_ACCESS_FS_READ_DIR | unix.LANDLOCK_ACCESS_FS_MAKE_DIR | unix.LANDLOCK_ACCESS_FS_REMOVE_DIR

// LandlockABI returns the kernel's version of Landlock, or 0 if it cannot confine processes.
func LandlockABI() int {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0
	}
	return int(version)
}

// restrictions returns all rights that this kernel can deny, of the first 17 for files, 4 for networks and 2 scopes. A
// process might need rights that later kernels add.
var restrictions = sync.OnceValue(func() (all unix.LandlockRulesetAttr) {
	for field, bits := range map[*uint64]int{&all.Access_fs: 17, &all.Access_net: 4, &all.Scoped: 2} {
		for bit := range bits {
			*field |= 1 << bit
			if ruleset, err := createRuleset(all); err == nil {
				ruleset.Close()
			} else if err == unix.EINVAL || err == unix.E2BIG {
				*field &^= 1 << bit
			}
		}
	}
	return all
})

func createRuleset(denied unix.LandlockRulesetAttr) (*os.File, error) {
	fd, _, errno := unix.Syscall(
		unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&denied)), unsafe.Sizeof(denied), 0,
	)
	if errno != 0 {
		return nil, errno
	}
	return os.NewFile(fd, "landlock"), nil
}

// newRuleset returns a ruleset that allows only the use of spillDir. The caller must close it.
func newRuleset(spillDir string) (*os.File, error) {
	dir, err := os.Open(spillDir)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	ruleset, err := createRuleset(restrictions())
	if err != nil {
		return nil, os.NewSyscallError("landlock_create_ruleset", err)
	}

	rule := unix.LandlockPathBeneathAttr{
		Allowed_access: spillRights & restrictions().Access_fs,
		Parent_fd:      int32(dir.Fd()),
	}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, ruleset.Fd(), unix.LANDLOCK_RULE_PATH_BENEATH,
		uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		ruleset.Close()
		return nil, os.NewSyscallError("landlock_add_rule", errno)
	}
	return ruleset, nil
}
