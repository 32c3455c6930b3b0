package gossip

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"strings"
)

// newLogger returns a logger for memberlist, whose lines begin with their level.
func newLogger(to *slog.Logger) *log.Logger { return log.New(logLines{to}, "", 0) }

type logLines struct{ to *slog.Logger }

var levels = map[string]slog.Level{
	"DEBUG": slog.LevelDebug,
	"INFO":  slog.LevelInfo,
	"WARN":  slog.LevelWarn,
	"ERR":   slog.LevelError,
	"ERROR": slog.LevelError,
}

// notEncrypted is memberlist's warning for public addresses. It is not logged, because this package encrypts gossip
// itself.
const notEncrypted = "Binding to public address without encryption"

// tooShort is memberlist's warning for empty packets. It is not logged, because anybody can send them.
const tooShort = "UDP packet too short"

// Write passes one line of memberlist's log to the node's logger, at the line's level.
func (l logLines) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	level := slog.LevelInfo
	if tag, rest, ok := strings.Cut(strings.TrimPrefix(text, "["), "] "); ok && tag != text {
		level = levels[tag]
		text = rest
	}
	if !strings.Contains(text, notEncrypted) && !strings.Contains(text, tooShort) {
		l.to.Log(context.Background(), level, strings.TrimPrefix(text, "memberlist: "), "from", "gossip")
	}
	return len(line), nil
}
