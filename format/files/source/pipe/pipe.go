// Package pipe opens files that may be named pipes. A plain open of a named pipe blocks until another process opens the
// other end, and signals do not interrupt it:
//
//	mkfifo rows.csv
//	tarn ingest t rows.csv   # waits for: cat data.csv > rows.csv
//
// The functions here return when their context is canceled.
package pipe

import (
	"context"
	"io/fs"
	"os"
	"time"
)

// noticeAfter is how long opening a named pipe may block before the user is notified. Usually both ends are opened at
// about the same time.
const noticeAfter = time.Second

// Open is os.Open that returns when ctx is canceled. It calls waiting once if path is a named pipe without a writer.
func Open(ctx context.Context, path string, waiting func()) (*os.File, error) {
	return OpenFile(ctx, path, os.O_RDONLY, 0, waiting)
}

// OpenFile is os.OpenFile that returns when ctx is canceled. It calls waiting once if path is a named pipe without a
// process at the other end.
func OpenFile(ctx context.Context, path string, flag int, mode fs.FileMode, waiting func()) (*os.File, error) {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return os.OpenFile(path, flag, mode)
	}

	opened := make(chan openResult)
	go open(ctx, path, flag, mode, opened)
	notice := time.NewTimer(noticeAfter)
	defer notice.Stop()

	for {
		select {
		case r := <-opened:
			return r.file, r.err
		case <-notice.C:
			waiting()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

type openResult struct {
	file *os.File
	err  error
}

// open opens a named pipe and sends the result to opened, or closes the file if ctx has been canceled. It blocks until
// a process opens the other end, even after cancellation.
func open(ctx context.Context, path string, flag int, mode fs.FileMode, opened chan<- openResult) {
	file, err := os.OpenFile(path, flag, mode)
	select {
	case opened <- openResult{file, err}:
	case <-ctx.Done():
		if err == nil {
			file.Close()
		}
	}
}
