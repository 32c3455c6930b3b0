package fuse

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// noObject is the result of bucketLake.stored for a missing key.
const noObject = "(no object)"

// mountWritable returns the directory of the bucket. By default the kernel caches names for the whole test.
func (l bucketLake) mountWritable(opts Options) string {
	opts.Buckets = l.c
	opts.Writable = true
	if opts.Refresh == 0 {
		opts.Refresh = time.Hour
	}
	return filepath.Join(mountLake(l, l.c, opts), bucketsName, "photos")
}

// stored returns the content of a key on the node.
func (l bucketLake) stored(key string) string {
	r := kit.Must(l.c.OpenObject(l.Context(), "photos", wire.ObjectVersion{Key: key}))
	defer r.Close()
	if r.Refusal != "" {
		return noObject
	}
	return string(kit.Must(io.ReadAll(io.NewSectionReader(r, 0, r.Object.Size))))
}

func (l bucketLake) wantStored(key, want string) {
	l.Helper()
	if got := l.stored(key); got != want {
		l.Errorf("the key %q has %.100q; want %.100q", key, got, want)
	}
}

func (l bucketLake) wantErrno(what string, err error, want syscall.Errno) {
	l.Helper()
	if !errors.Is(err, want) {
		l.Errorf("%s: %v; want %v", what, err, want)
	}
}

func (l bucketLake) head(key string) wire.Object {
	return kit.Must(l.c.HeadObject(l.Context(), "photos", wire.ObjectVersion{Key: key})).Object
}

func newVersionedLake(t *testing.T) bucketLake {
	l := startLake(t)
	options := wire.BucketOptions{Versioning: wire.VersioningEnabled, ObjectLock: &wire.DefaultRetention{}}
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos", Options: options})
	return l
}

func (l bucketLake) countVersions(prefix string) int {
	request := wire.ListObjects{Bucket: "photos", Of: wire.ListVersions, Prefix: prefix, Limit: wire.MaxListed}
	return len(testnode.Call(l, l.c, wire.ActionListObjects, request).Objects)
}

// runIn runs a script in a directory. The shell enters it, because this process cannot serve a mount while it forks.
func runIn(dir, script string) (string, error) {
	out, err := exec.Command("bash", "-c", "cd "+fault.ShellWord(dir)+" || exit\n"+script).CombinedOutput()
	return string(out), err
}

func createWith(path, content string) *os.File {
	f := kit.Must(os.Create(path))
	kit.Must(f.WriteString(content))
	return f
}

// TestWritersPublishOnce counts versions, to find a file that was published before its last close.
func TestWritersPublishOnce(t *testing.T) {
	l := newVersionedLake(t)
	dir := l.mountWritable(Options{})
	l.put("source", "1\n2\n")
	for name, script := range map[string]string{
		"cp":          `cp source $F`,
		"archive":     `cp -a source $F`,
		"cat":         `cat source > $F`,
		"builtin":     `printf '1\n2\n' > $F`,
		"group":       `{ echo 1; /bin/echo 2; } > $F`,
		"dd":          `dd if=source of=$F bs=1 conv=fsync status=none`,
		"exit":        `exec > $F; echo 1; echo 2`,
		"status":      `! bash -c 'echo 1; echo 2; exit 3' > $F`,
		"failed-step": `{ bash -c 'echo 1; exit 3'; echo 2; } > $F`,
		"duplicate":   `exec 3> $F 4>&3; echo 1 >&3; exec 3>&-; echo 2 >&4`,
		"child": `exec 3> $F; coproc { exec 2>&3; echo; read; cat source >&3; }; read <&$COPROC; exec 3>&-;` +
			` echo >&${COPROC[1]}; wait`,
		"idle-killed":  `{ echo 1; bash -c 'kill $$' || echo 2; } > $F`,
		"first-killed": `{ bash -c 'kill $$' || cat source; } > $F`,
		"worker":       `exec 3> $F; (echo 1 >&3; kill $BASHPID); echo 2 >&3`,
		"opener": `exec 3> $F; coproc { echo 1 >&3; echo; read; }; read <&$COPROC; echo 2 >&3; exec 3>&-;` +
			` kill -9 $!; wait`,
		"after-killed": `bash -c 'echo 0; kill -9 $$' > $F || cat source > $F`,
	} {
		if out, err := runIn(dir, "F="+name+"; "+script); err != nil {
			t.Errorf("%s: %v: %s", name, err, out)
		}
		l.wantStored(name, "1\n2\n")
		if versions := l.countVersions(name); versions != 1 {
			t.Errorf("%s has published %d versions", name, versions)
		}
	}
}

func TestKilledWriterPublishesNothing(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	for name, c := range map[string]struct{ before, script, want string }{
		"new":       {noObject, `bash -c 'echo 1; kill -9 $$' > $F`, noObject},
		"overwrite": {"old", `bash -c 'echo 1; kill -9 $$' > $F`, "old"},
		"truncated": {"old", `bash -c 'kill -9 $$' > $F`, "old"},
		"append":    {"old", `bash -c 'echo 1; cat $F > /dev/null; kill -9 $$' >> $F`, "old"},
		"group":     {"old", `{ echo 1; bash -c 'echo 2; kill $$'; echo 3; } > $F`, "old"},
		"silent":    {"old", `{ bash -c 'kill -9 $$'; } > $F`, "old"},
		"pipe":      {"old", `{ yes | true; } 2> $F`, ""},
		"rotated":   {noObject, `echo 0 > $F.0; bash -c 'echo 1; mv $F.0 $F; kill -9 $$' > $F.0`, "0\n"},
		"replacing": {"old", `echo 0 > $F.0; bash -c 'echo 1; mv $F.0 $F; kill -9 $$' > $F.0`, "0\n"},
		"empty":     {"old", `bash -c 'mv $F.tmp $F; kill -9 $$' > $F.tmp`, "old"},
		"worker":    {"old", `{ (echo 1; kill -9 $BASHPID); } > $F`, "old"},
		"parent":    {"old", `{ bash -c '(echo 1; kill $BASHPID); kill $$'; } > $F`, "old"},
		"synced":    {"old", `bash -c 'echo 1; sync $F; echo 2; kill -9 $$' > $F`, "1\n"},
		"renamed":   {"old", `bash -c 'echo 1; mv $F.tmp $F; kill -9 $$' > $F.tmp`, "old"},
	} {
		if c.before != noObject {
			l.put(name, c.before)
		}
		_, _ = runIn(dir, "export F="+name+"; "+c.script+"; true")

		l.wantStored(name, c.want)
		info, err := os.Stat(dir + "/" + name)
		if c.want == noObject {
			l.wantErrno(name, err, syscall.ENOENT)
			continue
		}
		got, _ := os.ReadFile(dir + "/" + name)
		if err != nil || string(got) != c.want || info.Size() != int64(len(got)) {
			t.Errorf("%s: the mount has %q, %v; want %q", name, got, err, c.want)
		}
	}
}

// TestHiddenWriterIsRefused makes the requests of a process outside the mount's pid namespace, which have the pid 0.
func TestHiddenWriterIsRefused(t *testing.T) {
	l := newBucketLake(t)
	l.put("k", "old")
	opts := Options{Buckets: l.c, CacheDir: t.TempDir(), Logger: quiet, Writable: true}
	s := kit.Must(Mount(t.Context(), t.TempDir(), l.c, opts))
	defer s.Unmount()
	inherited := createWith(filepath.Join(s.Dir(), bucketsName, "photos", "k"), "new")
	file := s.fs.inodes.get(kit.Must(s.fs.bucket(t.Context(), "photos")), "k")
	_, parent := file.Parent()
	var handle *objectHandle
	file.guarded(func() { handle = file.handles[0] })
	hidden := fuse.NewContext(t.Context(), &fuse.Caller{Owner: s.fs.owner})

	_, _, _, no := parent.Operations().(*folderNode).Create(hidden, "new", 0, 0o644, &fuse.EntryOut{})
	l.wantErrno("create", no, syscall.EOPNOTSUPP)
	_, _, no = file.Open(hidden, syscall.O_WRONLY)
	l.wantErrno("open", no, syscall.EOPNOTSUPP)
	_, no = file.Write(hidden, handle, []byte("x"), 0)
	l.wantErrno("write", no, syscall.EOPNOTSUPP)
	l.wantErrno("close", inherited.Close(), syscall.EOPNOTSUPP)
	l.wantStored("k", "old")
}

// TestPrivilegedWriterIsRefused examines process 1 from a thread without capabilities, which ends with the test.
func TestPrivilegedWriterIsRefused(t *testing.T) {
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	kit.NoError(t, unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]))
	if _, err := os.Readlink(procPath(1, "exe")); !os.IsPermission(err) {
		t.Skip("process 1 is not privileged")
	}
	if _, err := new(lakeFS).writerOf(fuse.NewContext(t.Context(), &fuse.Caller{Pid: 1})); err != errPrivilegedWriter {
		t.Errorf("got %v; want %v", err, errPrivilegedWriter)
	}
}

// TestInheritedDescriptorsDelayNoClose keeps each handle open in a child, so that only close can publish the file.
func TestInheritedDescriptorsDelayNoClose(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	other := l.mount(2 * time.Nanosecond)
	for name, script := range map[string]string{
		"empty": `exec 3> $F; coproc read; exec 3>&-; test -e $OTHER`,
		"twice": `exec 9> $F; bash -c 'exec 3> $F; coproc read; echo >&3; exec 3>&-; test -s $OTHER'`,
	} {
		if out, err := runIn(dir, fmt.Sprintf("export F=%s OTHER=%s/%[1]s; %[3]s", name, other, script)); err != nil {
			t.Errorf("%s is not durable after its close: %v, %s", name, err, out)
		}
	}
}

func TestLockSurvivesItsContenders(t *testing.T) {
	dir := newBucketLake(t).mountWritable(Options{})
	for _, holder := range []string{"exec 9> $F", "touch $F; exec 9< $F"} {
		for _, end := range []string{"exit 1", "kill -9 $$"} {
			script := "F=$$; " + holder + "; flock 9; bash -c '" + end + "' 8> $F; flock -n -E 7 $F true; test $? = 7"
			if out, err := runIn(dir, script); err != nil {
				t.Errorf("%s: the lock has a second holder: %v, %s", script, err, out)
			}
		}
	}
}

func TestLockSurvivesADiscard(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	const killed = "bash -c 'echo discarded; kill -9 $$'"
	for name, c := range map[string]struct{ script, want string }{
		"reader": {"echo 1 > $F; exec 9< $F; flock 9; " + killed + " >> $F", "1\n2\n"},
		"later":  {"echo 1 > $F; exec 9< $F; " + killed + " > $F; cat $F; flock 9", "1\n2\n"},
		"shared": {"echo 1 > $F; exec 9>> $F; flock 9; " + killed + " >&9", "1\n2\n"},
		"new":    {"exec 9> $F; flock 9; " + killed + " >&9", "2\n"},
	} {
		out, err := runIn(dir, "F="+name+"; "+c.script+"; echo 2 >> $F; echo 3 >&9; flock -n -E 7 $F true; test $? = 7")
		if err != nil {
			t.Errorf("%s: the lock has a second holder: %v, %s", name, err, out)
		}
		l.wantStored(name, c.want)
		kit.WantEqual(t, name, string(kit.Must(os.ReadFile(dir+"/"+name))), c.want)
	}
}

func TestPublishedAtFsyncAndClose(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	first := createWith(dir+"/k", "a")
	reader := kit.Must(os.Open(dir + "/k"))
	defer reader.Close()
	l.wantStored("k", noObject)
	kit.NoError(t, first.Sync())
	l.wantStored("k", "a")

	second := kit.Must(os.OpenFile(dir+"/k", os.O_WRONLY|os.O_APPEND, 0))
	kit.Must(first.WriteString("b"))
	kit.NoError(t, first.Close())
	l.wantStored("k", "ab")
	kit.Must(second.WriteString("c"))
	kit.NoError(t, second.Close())
	l.wantStored("k", "abc")
	kit.WantEqual(t, "the reader's content", string(kit.Must(io.ReadAll(reader))), "abc")
}

func TestConcurrentWriters(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{Refresh: 2 * time.Nanosecond})
	const writers = 4
	rounds := kit.Size(4, 30)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			own := fmt.Sprint(dir, "/", w)
			for range rounds {
				log, err := os.OpenFile(dir+"/log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
				_, writeErr := log.WriteString("x")
				_, listErr := os.ReadDir(dir)
				err = errors.Join(err, writeErr, listErr, log.Close(), os.WriteFile(own, []byte("whole"), 0o644),
					os.Rename(own, dir+"/latest"))
				got, readErr := os.ReadFile(dir + "/latest")
				if err := errors.Join(err, readErr); err != nil || string(got) != "whole" {
					t.Errorf("writer %d reads %q: %v", w, got, err)
				}
			}
		})
	}
	all.Wait()
	l.wantStored("log", strings.Repeat("x", writers*rounds))
	kit.WantEqual(t, "the names", strings.Join(namesIn(dir), " "), "latest log")
}

func TestWriteConflicts(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	for _, when := range []string{"created", "overwritten"} {
		f := createWith(dir+"/k", "mine")
		l.put("k", when)
		l.wantErrno("close of a file that was "+when, f.Close(), syscall.ESTALE)
		kit.WantEqual(t, "the file", string(kit.Must(os.ReadFile(dir+"/k"))), when)
	}

	// A change before the system call is no conflict, although the kernel has cached the old inode.
	for _, script := range []string{"echo x >> k", "chmod 600 k", "mv k moved; mv moved k", "rm k"} {
		l.put("k", "theirs")
		if out, err := runIn(dir, script); err != nil {
			t.Errorf("%s: %v: %s", script, err, out)
		}
	}
	l.wantStored("k", noObject)
}

func TestBucketIsCreatedAndReplaced(t *testing.T) {
	l := startLake(t)
	dir := l.mountWritable(Options{})
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"})
	f := createWith(dir+"/k", "for the first bucket")

	l.sql("DROP TABLE photos.objects")
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"})
	l.wantErrno("close", f.Close(), syscall.ESTALE)
	l.wantStored("k", noObject)
	kit.NoError(t, createWith(dir+"/k", "for the second bucket").Close())
}

func TestStagingLimit(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{StagingBytes: 300_000})
	content := strings.Repeat("x", 200_000)
	for _, name := range []string{"/a", "/b"} {
		kit.NoError(t, createWith(dir+name, content).Close())
	}

	f := createWith(dir+"/a", "new")
	_, err := f.WriteString(content + content)
	l.wantErrno("write", err, syscall.ENOSPC)
	l.wantErrno("close", f.Close(), syscall.ENOSPC)
	l.wantStored("a", content)
	kit.NoError(t, os.Truncate(dir+"/a", 300_000))
}

func TestAttributesAreMetadata(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{})
	o := wire.Object{
		Key:         "k",
		ContentType: "text/csv",
		Tags:        map[string]string{"team": "a"},
		Metadata:    map[string]string{"origin": "till", modeKey: "104750", mtimeKey: "soon"},
	}
	kit.Must(l.c.ChangeObjects(t.Context(), "photos", wire.ObjectChange{Op: wire.PutObject, Object: o}))
	if info := kit.Must(os.Stat(dir + "/k")); info.Mode() != 0o750 || !info.ModTime().Equal(l.head("k").Modified) {
		t.Errorf("the file has the mode %v and the time %v", info.Mode(), info.ModTime())
	}

	mtime := time.Unix(-2, 1)
	kit.NoError(t, os.Truncate(dir+"/k", 1))
	kit.NoError(t, os.Chtimes(dir+"/k", mtime, mtime))
	got := l.head("k")
	want := map[string]string{"origin": "till", modeKey: "100750", mtimeKey: "-1.999999999"}
	if !maps.Equal(got.Metadata, want) || !maps.Equal(got.Tags, o.Tags) || got.ContentType != o.ContentType {
		t.Errorf("the object is %+v", got)
	}
	kit.WantEqual(t, "the time in another mount", kit.Must(os.Stat(l.mount(0)+"/k")).ModTime(), mtime)
}

func TestOpenFileKeepsMetadataOfOthers(t *testing.T) {
	l := newBucketLake(t)
	l.put("k", "old")
	other := l.mountWritable(Options{}) + "/k"
	f := createWith(l.mountWritable(Options{})+"/k", "new")
	defer f.Close()
	tagged := wire.Object{Key: "k", Tags: map[string]string{"secret": "yes"}}
	kit.Must(l.c.ChangeObjects(t.Context(), "photos", wire.ObjectChange{Op: wire.SetTags, Object: tagged}))
	kit.NoError(t, os.Chmod(other, 0o600))
	kit.NoError(t, f.Sync())
	kit.WantEqual(t, "the tag", l.head("k").Tags["secret"], "yes")
	kit.WantEqual(t, "the mode", l.head("k").Metadata[modeKey], "100600")

	kit.NoError(t, os.Chmod(other, 0o400))
	kit.NoError(t, unix.Futimes(int(f.Fd()), make([]unix.Timeval, 2)))
	kit.WantEqual(t, "the mode after futimes", l.head("k").Metadata[modeKey], "100400")
}

func TestUnpublishedFileKeepsItsDirectory(t *testing.T) {
	l := newBucketLake(t)
	l.put("a/b/old", "x")
	f := createWith(l.mountWritable(Options{Refresh: time.Nanosecond})+"/a/b/new", "x")
	defer f.Close()
	l.change(wire.DeleteObject, "a/b/old")
	kit.Must(os.Stat(f.Name()))
}

func TestLookupsSeeOtherWriters(t *testing.T) {
	l := newBucketLake(t)
	written := l.mountWritable(Options{}) + "/k"
	read := l.mount(0) + "/k"
	for _, change := range []func() error{
		func() error { return os.WriteFile(written, nil, 0o644) },
		func() error { return os.Chmod(written, 0o600) },
		func() error { return os.Truncate(written, 5) },
		func() error { return errors.Join(os.Remove(written), os.Mkdir(written, 0o700)) },
		func() error { return os.Chmod(written, 0o750) },
	} {
		kit.NoError(t, change())
		want := describeInfo(os.Stat(written))
		kit.Await(t, want+" in the other mount", func() bool { return describeInfo(os.Stat(read)) == want })
	}
}

func TestDirectoriesWithoutMarkers(t *testing.T) {
	l := newBucketLake(t)
	dir := l.mountWritable(Options{Refresh: 2 * time.Nanosecond})
	long := strings.Repeat("ö", 200)
	l.change(wire.PutObject, "in/k", "old/a", "old/a/b", "old//c", "old/100%", "old/"+long+"/"+long, "tree/sub/k")
	if out, err := runIn(dir, "set -e; rm in/k; echo > in/next; rm -r old; mv tree moved"); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	got := fmt.Sprint(l.sql("SELECT key FROM photos.objects ORDER BY key"))
	kit.WantEqual(t, "the keys", got, "[[in/] [in/next] [moved/] [moved/sub/] [moved/sub/k]]")
}

func TestDirectoryTimeFollowsEdits(t *testing.T) {
	dir := newBucketLake(t).mountWritable(Options{Refresh: 2 * time.Nanosecond}) + "/d"
	kit.NoError(t, os.Mkdir(dir, 0o755))
	old := time.Unix(1, 0)
	for _, script := range []string{"echo > 50%", "mv 50% ..", "mv ../50% .", "rm 50%", "mkdir e", "rmdir e"} {
		kit.NoError(t, os.Chtimes(dir, old, old))
		kit.WantEqual(t, "the time after utimes", kit.Must(os.Stat(dir)).ModTime(), old)
		kit.Must(runIn(dir, script))
		kit.WantEqual(t, "a later time after "+script, kit.Must(os.Stat(dir)).ModTime().After(old), true)
	}
}

func TestLockedMarkerGetsANewVersion(t *testing.T) {
	l := newVersionedLake(t)
	held := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "d/", LegalHold: wire.HoldOn}}
	kit.Must(l.c.ChangeObjects(t.Context(), "photos", held))
	kit.NoError(t, os.Chmod(l.mountWritable(Options{})+"/d", 0o700))
	kit.WantEqual(t, "the mode", l.head("d/").Metadata[modeKey], "40700")
	kit.WantEqual(t, "versions", l.countVersions("d/"), 2)
}

func TestDefaultRetentionExplainsRenames(t *testing.T) {
	l := startLake(t)
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos", Options: wire.BucketOptions{
		Versioning: wire.VersioningEnabled,
		ObjectLock: &wire.DefaultRetention{Mode: wire.Governance, Days: 1},
	}})
	out, err := runIn(l.mountWritable(Options{}),
		"echo 1 >k && echo 2 >k && echo 3 >k.part && ! mv k.part new && grep 'under its final name' ../../.status")
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
	l.wantStored("k", "2\n")
	l.wantStored("k.part", "3\n")
}

func TestRefusedChanges(t *testing.T) {
	l := newVersionedLake(t)
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "other"})
	l.sql("CREATE TABLE t (n BIGINT)")
	l.change(wire.PutObject, "k", "d/k")
	held := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "held", LegalHold: wire.HoldOn}}
	kit.Must(l.c.ChangeObjects(t.Context(), "photos", held))
	dir := l.mountWritable(Options{}) + "/"
	create := func(name string) error { return open(dir+name, unix.O_CREAT|unix.O_WRONLY) }
	rename := func(from, to string, flags uint) error {
		return unix.Renameat2(unix.AT_FDCWD, dir+from, unix.AT_FDCWD, dir+to, flags)
	}

	l.wantErrno("rename of a directory", rename("d", "e", 0), syscall.EXDEV)
	l.wantErrno("rename to another bucket", rename("k", "../other/k", 0), syscall.EXDEV)
	l.wantErrno("rename to a table", rename("k", "../../t/k", 0), syscall.EROFS)
	l.wantErrno("rename without replacing", rename("k", "d/k", unix.RENAME_NOREPLACE), syscall.EEXIST)
	l.wantErrno("exchange", rename("k", "d/k", unix.RENAME_EXCHANGE), syscall.EINVAL)
	l.wantErrno("rename of a locked object", rename("held", "free", 0), syscall.EPERM)
	l.wantErrno("rename over a locked object", rename("k", "held", 0), syscall.EPERM)
	l.wantErrno("symlink", os.Symlink("k", dir+"link"), syscall.EOPNOTSUPP)
	l.wantErrno("link", os.Link(dir+"k", dir+"link"), syscall.EOPNOTSUPP)
	l.wantErrno("a file in a table", create("../../t/k"), syscall.EROFS)
	l.wantErrno("a new bucket", os.Mkdir(dir+"../new", 0o755), syscall.EROFS)
	l.wantErrno("a long name", create(strings.Repeat("x", 256)), syscall.ENAMETOOLONG)
	for _, name := range []string{"\xff", "x%file", "k%file", "d/%"} {
		l.wantErrno(name, create(name), syscall.EINVAL)
	}
	kit.WantEqual(t, "versions", l.countVersions(""), 3)
}

// TestRightsOfWriters expects each error from open, because shells ignore that of close.
func TestRightsOfWriters(t *testing.T) {
	l := newBucketLake(t)
	l.put("ana-old", "old")
	l.sql("CREATE USER ana")
	l.sql("GRANT USAGE ON SCHEMA photos TO ana")
	l.sql("GRANT SELECT ON photos.objects TO ana")
	ana := l
	ana.c = l.node.DialAs("laptop", "ana")
	dir := ana.mountWritable(Options{Refresh: 2 * time.Nanosecond}) + "/"
	write := func(name string) error { return open(dir+name, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC) }
	l.wantErrno("create", write("ana-new"), syscall.EACCES)
	l.wantErrno("mkdir", os.Mkdir(dir+"d", 0o755), syscall.EACCES)

	l.sql("GRANT INSERT ON photos.objects TO ana")
	kit.NoError(t, write("ana-new"))
	l.wantErrno("overwrite", write("ana-old"), syscall.EACCES)
	l.wantErrno("chmod", os.Chmod(dir+"ana-old", 0o600), syscall.EACCES)
	l.wantErrno("unlink", unix.Unlink(dir+"ana-old"), syscall.EACCES)
	l.wantErrno("rename", os.Rename(dir+"ana-old", dir+"ana-2"), syscall.EACCES)

	l.sql("GRANT UPDATE, DELETE ON photos.objects TO ana")
	unpublished := createWith(dir+"ana-open", "own")
	defer unpublished.Close()
	l.sql("CREATE POLICY own ON photos.objects USING (key LIKE 'ana%')")
	kit.WantEqual(t, "a new file after a change of policies", string(kit.Must(os.ReadFile(dir+"ana-open"))), "own")
	l.wantErrno("create against a policy", write("bob"), syscall.EACCES)
	l.wantErrno("rename against a policy", os.Rename(dir+"ana-old", dir+"bob"), syscall.EACCES)
	kit.NoError(t, os.Rename(dir+"ana-old", dir+"ana-new"))
	l.wantStored("ana-new", "old")
}

func TestOnlyTheOwnerWrites(t *testing.T) {
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and setpriv")
	}
	l := newBucketLake(t)
	dir := l.mountWritable(Options{AllowOther: true})
	kit.Must(runIn(dir, "umask 0; mkdir d; echo x > k; umask 077; echo x > private"))
	asNobody := func(script string) (string, error) {
		return runIn(dir, "LC_ALL=C setpriv --reuid 65534 --regid 65534 --clear-groups sh -c "+fault.ShellWord(script))
	}

	kit.WantEqual(t, "the content", kit.Must(asNobody("cat k")), "x\n")
	for _, script := range []string{
		"echo > new", "echo > k", "echo >> k", "rm k", "mv k new", "mkdir new", "rmdir d", "touch d", "chmod 600 k",
		"cat private",
	} {
		if out, err := asNobody(script); err == nil || !strings.Contains(out, "Permission denied") {
			t.Errorf("%s: %v, %s; want Permission denied", script, err, out)
		}
	}
}
