package dropbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
)

// load is the work of one loader on one file. It reads the file without the
// mutex, because nothing else changes a file that is loading.
type load struct {
	box     *Box
	file    *file
	rejects []source.Reject
}

// attempt records the table's id and version, durably, before a file's rows are first sent. A retry uses it to tell whether the
// table would still remember the idempotency key, and whether a commit with that key was its own.
type attempt struct {
	Table   string `json:"table"` // id
	Version int64  `json:"version"`
}

// result describes the commit with the rows of a file.
type result struct {
	version   int64 // 0: the file has no rows
	rows      int64 // -1: no longer known
	duplicate bool  // the commit is that of an earlier file
	comments  int64 // lines that were skipped
}

const (
	// keyWindow is the number of idempotency keys that a table keeps at least.
	// It also keeps those since its oldest version.
	keyWindow = 10_000

	// shownRejects is the number of bad rows after which a load stops.
	shownRejects = 20

	// notClosed is the damage of a file that never became complete.
	notClosed = "its writer or the mount was stopped before it was closed"
)

// run makes one attempt.
func (l *load) run(ctx context.Context) (result, error) {
	if err := l.checkComplete(); err != nil {
		return result{}, err
	}
	table, err := l.box.lake.Table(ctx, l.file.folder.table, expr.At{})
	if fault.IsCode(err, fault.TableNotFound) && l.file.first != nil {
		return result{}, l.unknownOutcome("the table was renamed or dropped")
	}
	if err != nil {
		return result{}, err
	}

	// Check the key first, because the file may no longer match the table's schema.
	once := client.Once{Key: keyOf(l.file.name), Hash: func() (string, error) { return source.HashFile(l.file.path()) }}
	receipt, known, err := l.box.lake.Loaded(ctx, table.Name, once)
	var comments int64
	if err == nil && !known {
		receipt, comments, err = l.send(ctx, table)
	}

	switch {
	case errors.Is(err, client.ErrOtherContent):
		return result{}, fault.Errorf(fault.BadInput, "a file with this name but different contents was loaded in version %d", receipt.Version).
			WithHint("%s", l.renameHint("to add all its rows to those of the earlier file"))
	case err != nil:
		return result{}, err
	case receipt.Duplicate:
		return l.earlier(ctx, receipt.Version)
	case receipt.Rows == 0:
		return result{comments: comments}, nil
	}
	return result{version: receipt.Version, rows: receipt.Rows, comments: comments}, nil
}

// checkComplete rejects a file that may be truncated or has disappeared.
func (l *load) checkComplete() error {
	if _, err := os.Stat(l.file.path()); errors.Is(err, fs.ErrNotExist) {
		return fault.Errorf(fault.BadInput, "the file was removed from the spool %s", l.box.spool.dir).WithHint("write the file again")
	}
	if l.file.mark == complete {
		return nil
	}

	why := cmp.Or(l.file.damage, notClosed)
	return fault.Errorf(fault.BadInput, "the file may be incomplete: %s", why).
		WithHint("write the file again\ntouch %s   (to load it as it is)", l.shellPath())
}

// send loads the rows, and also returns the number of lines taken for comments.
func (l *load) send(ctx context.Context, table wire.TableInfo) (wire.Receipt, int64, error) {
	if err := l.begin(ctx, table); err != nil {
		return wire.Receipt{}, 0, err
	}

	l.rejects = nil
	src, err := source.Open(ctx, l.file.path(), source.Options{
		Name: l.file.name, Want: table.Schema.Schema(), Hash: true, MaxRejects: shownRejects - 1,
		OnReject: func(r source.Reject) { l.rejects = append(l.rejects, r) },
	})
	if err != nil {
		return wire.Receipt{}, 0, err
	}
	defer src.Close()

	once := client.Once{Key: keyOf(l.file.name), Hash: src.Hash, Noncanonical: src.Noncanonical}
	receipt, err := l.box.lake.LoadOnce(ctx, table.Name, once, l.batches(src))
	return receipt, src.Comments(), err
}

// batches yields the rows of a file. After a bad row it only collects further bad rows, and ends with an error, so that nothing
// is committed.
func (l *load) batches(src *source.Source) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range src.Batches() {
			if len(l.rejects) == 0 && !yield(batch, err) {
				return
			}
		}

		switch n := len(l.rejects); {
		case n >= shownRejects:
			yield(nil, fault.Errorf(fault.BadInput, "the file has at least %d bad rows", n))
		case n > 0:
			yield(nil, fault.Errorf(fault.BadInput, "the file has %s", fault.Count(n, "bad row")))
		}
	}
}

// begin records the first attempt. On a retry, it checks that the table would still remember the key of an earlier commit.
func (l *load) begin(ctx context.Context, table wire.TableInfo) error {
	first := l.file.first
	if first == nil {
		return l.record(&attempt{Table: table.ID, Version: table.Version})
	}
	if first.Table != table.ID {
		return l.unknownOutcome("the table was replaced by another table with the same name")
	}
	if table.Version-first.Version <= keyWindow { // a version has at most one key
		return nil
	}

	commits, err := l.box.lake.History(ctx, table.Name)
	if err != nil || len(commits) > 0 && commits[0].Version <= first.Version+1 {
		return err
	}
	return l.unknownOutcome("the table has had too many commits since version " + strconv.FormatInt(first.Version, 10) + " to remember it")
}

func (l *load) unknownOutcome(why string) error {
	return fault.Errorf(fault.BadInput, "it is unknown whether an earlier attempt loaded the file: %s", why).
		WithHint("look for its rows in the table\ntouch %s   (to load it if they are missing)", l.shellPath())
}

func (l *load) record(first *attempt) error {
	data, err := json.Marshal(first)
	if err != nil {
		return err
	}
	if err := l.box.spool.write(l.file.folder.attemptPath(l.file.name), data); err != nil {
		return err
	}

	l.box.mu.Lock()
	defer l.box.mu.Unlock()
	l.file.first = first
	return nil
}

// earlier describes the commit that has the key of the file. It fails if that
// commit was rolled back, because then the table lacks the rows.
func (l *load) earlier(ctx context.Context, version int64) (result, error) {
	commits, err := l.box.lake.History(ctx, l.file.folder.table)
	if err != nil {
		return result{}, err
	}

	r := result{version: version, rows: -1, duplicate: l.file.first == nil || version <= l.file.first.Version}
	for _, c := range commits {
		if c.Version == version && c.Key == keyOf(l.file.name) {
			r.rows = c.Rows
		}
	}
	if client.IsUndone(commits, version) {
		return r, fault.Errorf(fault.BadInput, "the file was loaded in version %d, but the table has since been rolled back to an earlier version", version).
			WithHint("%s", l.renameHint("to load it again"))
	}
	return r, nil
}

// mountPath returns the path of a name in the directory of the file, as users see it.
func (l *load) mountPath(name string) string {
	return filepath.Join(l.box.opts.MountDir, Name, l.file.folder.name, name)
}

func (l *load) shellPath() string { return quote(l.mountPath(l.file.name)) }

func (l *load) renameHint(purpose string) string {
	return "mv " + l.shellPath() + " " + quote(l.mountPath("2-"+l.file.name)) + "   (" + purpose + ")"
}
