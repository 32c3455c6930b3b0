package gateway

import (
	"io"
	"log/slog"
	"net/http"
	"time"
)

// recorder records the status and size of a response.
type recorder struct {
	http.ResponseWriter
	status int
	bytes  int64
}

// WriteHeader implements http.ResponseWriter.
func (r *recorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *recorder) Write(b []byte) (int, error) {
	n, err := r.ResponseWriter.Write(b)
	r.bytes += int64(n)
	return n, err
}

// Unwrap is for http.ResponseController.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func newAccessLog(w io.Writer) *slog.Logger {
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.LevelKey || a.Key == slog.MessageKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// logRequest writes a request to the access log. It omits the query string, because in a presigned URL that grants
// access.
func (g *Gateway) logRequest(r *request, start time.Time) {
	if g.log == nil {
		return
	}
	line := []any{
		"id", r.id, "method", r.Method, "path", r.path(), "status", r.w.status, "bytes", r.w.bytes,
		"user", r.user.Name, "client", r.RemoteAddr, "ms", time.Since(start).Milliseconds(),
	}
	if r.operation != "" {
		line = append(line, "operation", r.operation)
	}
	if r.formKey != "" {
		line = append(line, "key", r.formKey)
	}
	if r.copySource != "" {
		line = append(line, "source", r.copySource)
	}
	if r.reason != "" {
		line = append(line, "reason", r.reason)
	}
	g.log.Info("", line...)
}
