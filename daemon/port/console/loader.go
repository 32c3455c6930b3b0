package console

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/schema"
)

// A dropped file is parsed in a child process, because a small file may expand to any size, and must not exhaust the
// node's memory. The child reads a loadRequest from standard input, and writes a loadResult to standard output.

const (
	loaderVariable = "TARN_CONSOLE_LOADER" // is set in the child's environment
	loaderBytes    = 2 << 30               // limit of the child's writable memory
)

type loadRequest struct {
	Upload int64 // the number of the upload in its session
	File   string
	Table  string            // "": only infer the types
	Types  map[string]string // by column name

	Options map[string]string // the values of formOptions, by name
	IsAgain bool              // load the file even if the table has its rows
}

type loadResult struct {
	Findings []load.Finding
	Columns  []schema.Field
	Rows     int64    // that were loaded
	IsRepeat bool     // the table has the rows of an earlier upload, so nothing was loaded
	Warnings []string // of the load
	Err      *fault.Error
}

// runLoader runs a request in a child process, with the rights of the session.
func (s *session) runLoader(ctx context.Context, req loadRequest) (result loadResult, _ error) {
	request, err := json.Marshal(req)
	if err != nil {
		return result, err
	}
	ours, theirs, err := inherit.Pair()
	if err != nil {
		return result, err
	}
	defer theirs.Close()
	s.serve(ours)

	child := exec.CommandContext(ctx, "/proc/self/exe")
	child.Env = []string{loaderVariable + "=1", "TMPDIR=" + s.uploadDir(req.Upload)} // temporary copies have rows too
	child.ExtraFiles = []*os.File{theirs}
	child.Stdin = bytes.NewReader(request)
	out, err := child.Output()
	if err == nil {
		err = json.Unmarshal(out, &result)
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	switch {
	case err != nil && req.Table != "":
		return result, fault.Errorf(fault.OutcomeUnknown, "the loader has stopped, and the outcome is unknown: %w",
			err).
			WithHint("tarn table history %s", fault.ShellWord(req.Table))
	case err != nil && ctx.Err() != nil:
		return result, fault.Errorf(fault.LimitExceeded, "the loader has stopped: %w", err).
			WithHint("tarn ingest TABLE FILE --create")
	case err != nil:
		return result, fault.Errorf(fault.LimitExceeded,
			"the loader has stopped; the file may need more than %s of memory: %w", byteText(loaderBytes), err).
			WithHint("tarn ingest TABLE FILE --create")
	case result.Err != nil:
		return result, result.Err
	}
	return result, nil
}

// RunIfLoader does not return if a console has started this process to read a dropped file. A program that serves a
// console must call it first.
func RunIfLoader() {
	if os.Getenv(loaderVariable) == "" {
		return
	}
	debug.SetMemoryLimit(loaderBytes / 4)
	// a hint: the kernel should kill this process before the node
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)

	result, err := loadInChild(context.Background())
	if err != nil {
		result.Err = fault.FromError(err)
	}
	if json.NewEncoder(os.Stdout).Encode(result) != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

func loadInChild(ctx context.Context) (result loadResult, _ error) {
	if err := limitMemory(); err != nil {
		return result, err
	}
	var req loadRequest
	if err := json.NewDecoder(os.Stdin).Decode(&req); err != nil {
		return result, err
	}

	opts, err := req.options()
	if err != nil {
		return result, err
	}
	if req.Table != "" {
		return loadFile(ctx, opts, req.IsAgain)
	}
	findings, inferred, err := load.Explain(ctx, opts)
	if err != nil {
		return result, err
	}
	return loadResult{Findings: findings, Columns: inferred.Fields}, nil
}

// limitMemory lowers the limit of writable memory to loaderBytes. The race detector's shadow memory counts, and leaves
// about a fifth.
func limitMemory() error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit); err != nil {
		return err
	}
	limit.Cur = min(limit.Cur, loaderBytes)
	return syscall.Setrlimit(syscall.RLIMIT_DATA, &limit)
}

func loadFile(ctx context.Context, opts load.Options, isAgain bool) (result loadResult, _ error) {
	opts.IsUpload = true
	if !isAgain {
		hash, err := source.HashFile(ctx, opts.Files[0], source.Options{})
		if err != nil {
			return result, err
		}
		opts.Key = "upload " + hash
	}

	conn, err := inherit.Conn(3)
	if err != nil {
		return result, err
	}
	lake, err := rpc.Dial(ctx, rpc.DefaultAddr, rpc.WithConnection(conn))
	if err != nil {
		return result, err
	}
	defer lake.Close()

	opts.OnNotice = func(text string) {
		if text, isWarning := strings.CutPrefix(text, load.WarningPrefix); isWarning {
			result.Warnings = append(result.Warnings, strings.ReplaceAll(text, filepath.Dir(opts.Files[0])+"/", ""))
		}
	}
	loader, err := load.Open(ctx, lake, opts)
	if err != nil {
		return result, err
	}
	done, err := loader.Run(ctx)
	result.Rows = done.Total.Rows
	result.IsRepeat = done.Duplicates > 0
	return result, err
}
