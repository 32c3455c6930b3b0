package service

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/api/fault"
)

// HelperCommand is the hidden command that takes the arguments of a mount
// helper: ADDR DIR [-sfnv] [-o OPTIONS] [-t TYPE].
const HelperCommand = "mount-helper"

// Args returns the arguments of a process without the name of its program. If
// mount(8) has started the process, they begin with HelperCommand. That is so
// for these calls:
//
//	mount.tarn ADDR DIR …           through a link with this name
//	mount.fuse.tarn ADDR DIR …      the same
//	tarn ADDR DIR -o OPTIONS        by mount.fuse3
func Args(argv []string) []string {
	args := argv[1:]
	program := filepath.Base(argv[0])
	byLink := program == "mount.tarn" || program == "mount.fuse.tarn"
	// An address has a colon, and no command has one.
	byFuse := len(args) >= 2 && !strings.HasPrefix(args[0], "-") && strings.Contains(args[0], ":")
	if byLink || byFuse {
		return append([]string{HelperCommand}, args...)
	}
	return args
}

// Mount options that are ignored: they are meant for mount(8) or systemd, or concern devices, executables and access
// times, which a Tarn mount lacks.
var (
	ignored = strings.Fields(`defaults auto noauto nofail _netdev user nouser users owner group comment
		rw dev nodev suid nosuid exec noexec async atime noatime diratime nodiratime relatime norelatime
		strictatime nostrictatime lazytime nolazytime iversion noiversion mand nomand silent loud`)
	ignoredPrefixes = []string{"x-", "X-"}
)

// SetOptions sets flags from mount options: cache_dir=D and cache-dir=D both
// set --cache-dir. With sloppy, it skips unknown options. It rejects a token
// that is not in a file, because everybody can read fstab.
func SetOptions(flags *pflag.FlagSet, options []string, sloppy bool) error {
	all := strings.FieldsFunc(strings.Join(options, ","), func(r rune) bool { return r == ',' })
	for _, option := range all {
		if err := setOption(flags, option, sloppy); err != nil {
			return err
		}
	}

	if writable, _ := flags.GetBool("writable"); writable && slices.Contains(all, "ro") {
		return fault.Errorf(fault.InvalidArgument,
			"the mount options ro and writable are mutually exclusive").
			WithHint("omit ro: the tables are always read-only")
	}
	return nil
}

func setOption(flags *pflag.FlagSet, option string, sloppy bool) error {
	name, value, hasValue := strings.Cut(option, "=")
	flag := flags.Lookup(strings.ReplaceAll(name, "_", "-"))
	switch {
	case isIgnored(name), flag == nil && sloppy:
		return nil
	case name == "remount":
		return fault.Errorf(fault.Unsupported, "the options of a running mount cannot be changed").
			WithHint("unmount it, and mount it again")
	case flag == nil || !isOption(flag):
		known := optionNames(flags)
		return fault.Errorf(fault.InvalidArgument, "unknown mount option %q%s", name, fault.DidYouMean(name, known)).
			WithHint("the options are %s", strings.Join(known, ", "))
	case name == "token" && !strings.HasPrefix(value, "@"):
		return fault.Errorf(fault.InvalidArgument,
			"the mount option token must name a file, because every user can read mount options").
			WithHint("token=@FILE")
	case !hasValue && flag.NoOptDefVal == "":
		return fault.Errorf(fault.InvalidArgument, "the mount option %s needs a value", name).WithHint("%s=VALUE", name)
	case !hasValue:
		value = flag.NoOptDefVal
	}

	if err := flags.Set(flag.Name, value); err != nil {
		return fault.Errorf(fault.InvalidArgument, "mount option %s: %q is not a valid value", name, value).
			WithHint("tarn mount --help")
	}
	return nil
}

func isIgnored(name string) bool {
	isPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return name == "ro" || slices.Contains(ignored, name) || slices.ContainsFunc(ignoredPrefixes, isPrefix)
}

// isOption reports whether a "tarn mount" flag may be given as a mount option (-o). --addr is the mount source instead,
// and --background is implied.
func isOption(f *pflag.Flag) bool {
	return !f.Hidden && !slices.Contains([]string{"addr", "background", "help"}, f.Name)
}

func optionNames(flags *pflag.FlagSet) []string {
	var names []string
	flags.VisitAll(func(f *pflag.Flag) {
		if isOption(f) {
			names = append(names, strings.ReplaceAll(f.Name, "-", "_"))
		}
	})
	return names
}

// FlagArgs converts the flags that were set back to command-line arguments, except the flags in omit.
func FlagArgs(flags *pflag.FlagSet, omit ...string) []string {
	var args []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || slices.Contains(omit, f.Name) {
			return
		}

		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			args = append(args, "--"+f.Name+"="+value)
		}
	})
	return args
}
