package load

import (
	"bytes"
	"os"
)

// maxPreloadedBytes limits the copies of small files in memory. Further files are read when their page begins.
const maxPreloadedBytes = 64 << 20

// preloadedFile is the copy of a small file.
type preloadedFile struct{ *bytes.Reader }

func (preloadedFile) Close() error { return nil }

// preload reads small files into memory, so that their dialect, sample, hash and rows need only one open.
func (l *Loader) preload(files []*inputFile) {
	if l.opts.Source.Table != nil { // it reads its own files
		return
	}
	spooled := l.opts.Source.Spooled
	for _, f := range files {
		if !f.isSmall() || spooled[f.path] != nil || l.preloadedBytes+f.size > maxPreloadedBytes {
			continue
		}
		content, err := os.ReadFile(f.path)
		if err != nil { // its load reports the error, after those of the earlier files
			continue
		}
		f.size = int64(len(content))
		spooled[f.path] = preloadedFile{bytes.NewReader(content)}
		l.preloadedBytes += f.size
	}
}

// releasePreloaded frees the copies of files.
func (l *Loader) releasePreloaded(files []*inputFile) {
	for _, f := range files {
		if content, ok := l.opts.Source.Spooled[f.path].(preloadedFile); ok {
			l.preloadedBytes -= content.Size()
			delete(l.opts.Source.Spooled, f.path)
		}
	}
}
