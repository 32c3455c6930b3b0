package replica

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// newRaftLogger returns a logger for raft that passes warnings and errors on.
func newRaftLogger(l *slog.Logger) hclog.Logger {
	h := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Error, Output: io.Discard})
	h.RegisterSink(slogSink{l})
	return h
}

type slogSink struct{ log *slog.Logger }

// repeatedRaftErrors lists the errors that Raft repeats for every message to an unreachable node. Package liveness
// already logs which nodes are down.
var repeatedRaftErrors = []string{
	"failed to appendEntries to",
	"failed to heartbeat to",
	"failed to accept connection",
	"failed to decode incoming command",
	"failed to make requestVote RPC",
	"failed to send snapshot to",
	"failed to contact",
	"failed to pipeline",
}

// Accept receives one line of Raft's log. Raft's warnings go to the debug level, because it warns of every election,
// even at startup. Its errors are for the operator.
func (s slogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	if level < hclog.Warn {
		return
	}
	as := slog.LevelDebug
	startsMessage := func(prefix string) bool { return strings.HasPrefix(msg, prefix) }
	if level >= hclog.Error && !slices.ContainsFunc(repeatedRaftErrors, startsMessage) {
		as = slog.LevelError
	}
	s.log.Log(context.Background(), as, "raft: "+msg, args...)
}
