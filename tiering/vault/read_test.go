package vault

import (
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

// refusing is a directory that fails to read the objects whose names contain a text.
type refusing struct {
	Dir
	text string
	err  error
}

type refusingSource struct {
	Source
	err error
}

func (s refusingSource) ReadAt([]byte, int64) (int, error) { return 0, s.err }

func (r refusing) Open(name string) (Source, error) {
	src, err := r.Dir.Open(name)
	if err == nil && strings.Contains(name, r.text) {
		return refusingSource{src, r.err}, nil
	}
	return src, err
}

func TestUnreadableIsNotDamaged(t *testing.T) {
	dir := t.TempDir()
	write(t, openDir(t, dir), 1, 6)
	isFirst := func(f Ref) bool { return f.Base == "1.seg" }
	for _, cause := range []error{
		unix.EIO,
		unix.EACCES,
		fault.Errorf(fault.PermissionDenied, "no right to decrypt"),
		fault.Errorf(fault.Unavailable, "still failing: %w", io.ErrUnexpectedEOF),
		fault.Errorf(fault.Archived, "in Glacier"),
	} {
		for _, text := range []string{".tar", "volumes/"} { // the second includes the catalogue
			v := kit.Must(Open(refusing{Dir(dir), text, cause}))
			damaged, err := v.Verify(all, noProgress)
			hasCause := IsUnreadable(err) && strings.Contains(err.Error(), cause.Error())
			if len(damaged) > 0 || !hasCause || IsReadOnly(err) {
				t.Errorf("%v in %s: Verify returns %v, %v", cause, text, damaged, err)
			}
			_, err = v.Scrub(t.Context(), "", 1<<20)
			kit.WantEqual(t, "Scrub ignores "+cause.Error(), err == nil, fault.IsCode(cause, fault.Archived))
			if _, err := v.File(fileOf(t, 1).Ref()); errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%v in %s: the file counts as missing", cause, text)
			}
			kit.WantEqual(t, "Has finds the file", v.Has(fileOf(t, 1).Ref()), v.CheckIndex() == nil)
			kit.WantEqual(t, "pruned volumes", kit.Must(v.Prune(isFirst, false)), 0)
			if err := v.Erase(isFirst); !IsUnreadable(err) || IsDamaged(err) {
				t.Errorf("%v in %s: Erase returns %v", cause, text, err)
			}

			v = openDir(t, dir)
			kit.WantEqual(t, "the file is unmarked", v.Has(fileOf(t, 1).Ref()), true)
			kit.WantEqual(t, "suspects", len(kit.Must(v.List(suspectFolder))), 0)
		}
	}
}

// The first copy of the page is gone, and the second cannot be read now.
func TestUnreadablePage(t *testing.T) {
	dir := t.TempDir()
	w := &PageWriter{Vault: openDir(t, dir)}
	page := kit.Must(w.Add(content(1)))
	kit.NoError(t, w.Flush())
	kit.NoError(t, Dir(dir).Remove("pages/"+page.Volume+tarSuffix))

	_, err := kit.Must(Open(refusing{Dir(dir), ".tar", unix.EIO})).ReadPage(page)
	if !IsUnreadable(err) || IsDamaged(err) {
		t.Errorf("%v; want that the page cannot be read now", err)
	}
}
